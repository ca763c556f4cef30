import { chmod, mkdir, readdir, readFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import { affectNodes } from "../../cluster/infrastructure/effects.ts";
import { listOwnMachines } from "../reset/down.ts";
import { collectHandover, listRemains, releaseCluster } from "./leave.ts";
import { runChange } from "../../cluster/change/run-change.ts";
import { listVirtual } from "../../spec/metal.ts";
import { ignoreInGit } from "../../support/git-ignore.ts";
import type { Secret } from "../../support/secret.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import type { ChangeFlags } from "../../cluster/change/change.ts";
import type { CastleContext } from "../../cluster/context/context.ts";

export interface LeaveRequest extends ChangeFlags {
  /** The folder for the secrets and configurations. */
  readonly to: string;
}

/** Marks the folder, so that a second run may write to it. */
const MARK = ".castle-handover";

export interface LeaveResult {
  readonly folder: string;
  readonly files: readonly string[];
  readonly machines: readonly string[];
  readonly notes: readonly string[];
}

/** `castle leave`. @throws CastleError command/usage, lifecycle/not-raised, infra/host-offline */
export async function runLeave(context: CastleContext, { to, ...flags }: LeaveRequest): Promise<LeaveResult> {
  const { castle } = context;
  const folder = resolve(context.cwd, to);
  const present = await readdir(folder).catch(() => []);
  if (present.length > 0 && (await readFile(join(folder, MARK), "utf8").catch(() => "")) !== castle.name) {
    throw new CastleError("command/usage", {
      message: `${to} is not empty; nothing was written`,
      hint: "choose an empty or new folder: castle leave --to FOLDER",
    });
  }
  const { plan, result } = await runChange(context, flags, {
    verb: "leave",
    effects: [{ kind: "hand-over" }],
    plan: async (run) => ({
      effects: affectNodes("tag", listVirtual(run.castle)),
      question: `write the secrets of cluster ${castle.name} to ${to}, and stop managing it`,
      machines: (await listOwnMachines(run)).map(({ name }) => name),
      contents: await collectHandover(run),
    }),
    apply: async (run, { contents }) => {
      await writeHandover(folder, castle.name, contents);
      return releaseCluster(run);
    },
  });
  return {
    folder,
    files: [...plan.contents.keys()],
    machines: result ?? plan.machines,
    notes: listRemains(castle),
  };
}

async function writeHandover(
  folder: string,
  name: string,
  contents: ReadonlyMap<string, Secret>,
): Promise<void> {
  await mkdir(folder, { recursive: true });
  await chmod(folder, 0o700);
  await writeFileAtomic(join(folder, MARK), name);
  await ignoreInGit(folder);
  await mkdir(join(folder, "nodes"), { recursive: true, mode: 0o700 });
  for (const [file, content] of contents) await writeFileAtomic(join(folder, file), content.reveal());
}
