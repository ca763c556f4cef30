import { createReadStream } from "node:fs";
import { resolve } from "node:path";
import { assertRoot } from "../../../cluster/context/lab.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { runStep } from "../../../support/journal/step.ts";
import { readSettings } from "../../../lab/daemon/settings.ts";
import { type LoadedImage, loadImages } from "../../../lab/load-images.ts";
import type { FileFlags, OutputFlags } from "../../flags.ts";
import { createCommand } from "../../output.ts";
import { formatTable } from "../../table.ts";
import { resolveLabFolders } from "./labs.run.ts";

interface LoadFlags extends FileFlags, OutputFlags {
  readonly as?: string;
  readonly dryRun: boolean;
}

export const loadArchive = createCommand(
  async (context, { file, as, dryRun }: LoadFlags, archive: string) => {
    const { report, signal, cwd, process } = context;
    const folders = await resolveLabFolders(context, file);
    const { lab } = folders;
    assertRoot(context);
    const settings = await readSettings(folders);
    if (settings?.uplink === undefined) {
      throw settings === undefined
        ? new CastleError("lab/not-running", { message: `Lab ${lab} does not exist`, hint: "castle up" })
        : new CastleError("lab/refused", {
            message: `Lab ${lab} was started by an older version of castle, which cannot load images`,
            hint: "castle up starts a new daemon; the machines keep running",
          });
    }
    if (archive === "-" && process.stdin.isTTY === true) {
      throw new CastleError("command/usage", {
        message: "standard input is a terminal",
        hint: "docker save NAME:TAG | castle lab load -",
      });
    }
    const openInput = () => (archive === "-" ? process.stdin : createReadStream(resolve(cwd, archive)));
    const { images } = await runStep(report, { id: "load", title: "Image archive" }, async () => {
      const found = await loadImages(folders, openInput, { as, dryRun, signal });
      return { images: found, detail: archive };
    });
    return { kind: "LabLoad", data: { lab, dryRun, images }, text: formatImages(images, dryRun) };
  },
);

function formatImages(images: readonly LoadedImage[], dryRun: boolean): string {
  const rows = images.map(({ name, change, digest }) => [name, change, digest]);
  const table = formatTable([["IMAGE", "CHANGE", "DIGEST"], ...rows]);
  if (dryRun) return `${table}\nNothing was loaded (--dry-run).`;
  if (images.every(({ change }) => change !== "replaced")) return table;
  return `${table}\nNodes cache the tags they have pulled. Use IMAGE@DIGEST, or set imagePullPolicy: Always and restart the pods.`;
}
