import { chmod, mkdir, readdir, readFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { changeCastle, inspectCastle } from "../../operations/change/change-castle.ts";
import { requireInfrastructure } from "../../context/infrastructure.ts";
import { loadCastle } from "../../context/spec-file.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { collectHandover, listRemains, releaseCluster } from "../../operations/adopt/leave.ts";
import type { CastleRun } from "../../lifecycle/castle-run.ts";
import { known } from "../../spec/known.ts";
import { ignoreInGit } from "../../support/git-ignore.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { createCommand } from "../output.ts";

interface LeaveFlags extends FileFlags, OutputFlags {
  readonly dryRun: boolean;
  readonly to: string;
}

/** Marks the folder, so that a second run may write to it. */
const MARK = ".castle-handover";

/** @throws CastleError command/usage, lifecycle/not-raised, infra/host-offline */
export const leaveCluster = createCommand(async (context, { file, to, dryRun }: LeaveFlags) => {
  const castleContext = await loadCastle(context, file);
  const { castle } = castleContext;
  const folder = resolve(context.cwd, to);
  const present = await readdir(folder).catch(() => []);
  if (present.length > 0 && (await readFile(join(folder, MARK), "utf8").catch(() => "")) !== castle.name) {
    throw new CastleError("command/usage", {
      message: `${to} is not empty; nothing was written`,
      hint: "choose an empty or new folder: castle leave --to FOLDER",
    });
  }
  await requireInfrastructure(castleContext);
  const leave = async (run: CastleRun) => {
    const contents = await collectHandover(run);
    const files = [...contents.keys()];
    if (dryRun)
      return { files, machines: castle.nodes.filter(({ metal }) => !metal).map(({ name }) => name) };
    await mkdir(folder, { recursive: true });
    await chmod(folder, 0o700);
    await writeFileAtomic(join(folder, MARK), castle.name);
    await ignoreInGit(folder);
    await mkdir(join(folder, "nodes"), { recursive: true, mode: 0o700 });
    for (const [name, content] of contents) await writeFileAtomic(join(folder, name), content.reveal());
    return { files, machines: await releaseCluster(run) };
  };
  const { files, machines } = dryRun
    ? await inspectCastle(castleContext, {}, (run) => leave(known(run)))
    : await changeCastle(castleContext, { verb: "leave" }, leave);
  const notes = listRemains(castle);
  const tags = machines.length === 0 ? "" : ` castle's tags from ${machines.join(", ")}`;
  return {
    kind: "CastleLeft",
    data: { castle: castle.name, done: !dryRun, folder, files, machines, notes },
    text: [
      dryRun
        ? `castle leave would write ${files.join(", ")} to ${to}${tags && `, and remove${tags}`}.`
        : `Wrote ${files.join(", ")} to ${to}, readable only by you${tags && `, and removed${tags}`}. The cluster is unchanged.`,
      ...notes.map((note) => `  - ${note}`),
      ...(dryRun
        ? []
        : [
            `Next: talosctl --talosconfig ${join(to, "talosconfig")} health. Keep ${castle.name}.secrets.age as long as you keep castle's backups.`,
          ]),
    ].join("\n"),
  };
});
