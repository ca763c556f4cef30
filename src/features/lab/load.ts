import { createReadStream } from "node:fs";
import { resolve } from "node:path";
import type { HostContext } from "../../cluster/context/context.ts";
import { assertRoot } from "../../cluster/hypervisor/lab.ts";
import { readSettings } from "../../lab/daemon/settings.ts";
import { loadImages } from "../../lab/load-images.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { runStep } from "../../support/journal/step.ts";
import { resolveLabFolders } from "./find-lab.ts";
import type { LoadedImage } from "../../lab/documents.ts";

export interface LoadOptions {
  readonly file: string;
  readonly as?: string;
  readonly dryRun: boolean;
}

export interface LoadedArchive {
  readonly lab: string;
  readonly dryRun: boolean;
  readonly images: readonly LoadedImage[];
}

/** Loads the images of an archive into the lab's registry. @param archive a path, or - for `stdin` */
export async function loadArchive(
  context: HostContext,
  archive: string,
  { file, as, dryRun }: LoadOptions,
  stdin: NodeJS.ReadableStream & { readonly isTTY?: boolean },
): Promise<LoadedArchive> {
  const { report, signal, cwd } = context;
  const folders = await resolveLabFolders(context, file);
  const { lab } = folders;
  assertRoot(context);
  if ((await readSettings(folders))?.uplink === undefined)
    throw new CastleError("lab/not-running", { message: `Lab ${lab} is not set up`, hint: "castle up" });
  if (archive === "-" && stdin.isTTY === true) {
    throw new CastleError("command/usage", {
      message: "standard input is a terminal",
      hint: "docker save NAME:TAG | castle lab load -",
    });
  }
  const openInput = () => (archive === "-" ? stdin : createReadStream(resolve(cwd, archive)));
  const { images } = await runStep(report, { id: "load", title: "Image archive" }, async () => {
    const found = await loadImages(folders, openInput, { as, dryRun, signal });
    return { images: found, detail: archive };
  });
  return { lab, dryRun, images };
}
