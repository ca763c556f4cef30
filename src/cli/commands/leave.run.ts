import { chmod, mkdir, readdir, readFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { affectNodes } from "../../cluster/infrastructure/effects.ts";
import { listOwnMachines } from "../../features/reset/down.ts";
import { collectHandover, listRemains, releaseCluster } from "../../features/adopt/leave.ts";
import { runChange } from "../../cluster/change/run-change.ts";
import { listVirtual } from "../../spec/metal.ts";
import { ignoreInGit } from "../../support/git-ignore.ts";
import { Secret } from "../../support/secret.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import { canAsk } from "../confirm.ts";
import type { FileFlags, OutputFlags, YesFlags } from "../flags.ts";
import { createCommand } from "../output.ts";

interface LeaveFlags extends FileFlags, OutputFlags, YesFlags {
  readonly dryRun: boolean;
  readonly to: string;
}

/** Marks the folder, so that a second run may write to it. */
const MARK = ".castle-handover";

/** @throws CastleError command/usage, lifecycle/not-raised, infra/host-offline */
export const leaveCluster = createCommand(async (context, { file, to, dryRun, yes }: LeaveFlags) => {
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
  const leave = async (run: CastleRun, contents: ReadonlyMap<string, Secret>) => {
    await mkdir(folder, { recursive: true });
    await chmod(folder, 0o700);
    await writeFileAtomic(join(folder, MARK), castle.name);
    await ignoreInGit(folder);
    await mkdir(join(folder, "nodes"), { recursive: true, mode: 0o700 });
    for (const [name, content] of contents) await writeFileAtomic(join(folder, name), content.reveal());
    return releaseCluster(run);
  };
  // Scripts need no --yes: nothing is destroyed, and castle adopt undoes it.
  const { plan, result } = await runChange(
    castleContext,
    { dryRun, yes: yes || !canAsk(context) },
    {
      verb: "leave",
      effects: [{ kind: "hand-over" }],
      plan: async (run) => ({
        effects: affectNodes("tag", listVirtual(run.castle)),
        question: `write the secrets of cluster ${castle.name} to ${to}, and stop managing it`,
        machines: (await listOwnMachines(run)).map(({ name }) => name),
        contents: await collectHandover(run),
      }),
      apply: (run, { contents }) => leave(run, contents),
    },
  );
  const [files, machines] = [[...plan.contents.keys()], result ?? plan.machines];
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
