import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { CastleError } from "../../../src/support/errors/castle-error.ts";
import { Secret } from "../../../src/support/secret.ts";
import { DISK_PATH } from "../../../src/manifests/platform/storage/layout.ts";
import type { MoverCommand } from "../../../src/cluster/volumes/mover.ts";
import { execLocally } from "./local-exec.ts";

/** Runs a mover's script in ROOT/NODE, which stands for that node's data disk. A node without a folder is off. */
export async function openFolderMover(root: string, restic: string, command: MoverCommand) {
  const cwd = join(root, command.node);
  if (!existsSync(cwd)) throw new CastleError("volume/unreachable", { message: "off" });
  const env: NodeJS.ProcessEnv = { PATH: `${dirname(restic)}:/usr/bin:/bin`, TMPDIR: root };
  for (const [name, value] of Object.entries(command.env ?? {}))
    env[name] = value instanceof Secret ? value.reveal() : value;
  const args = (command.args ?? []).map((word) => word.replace(DISK_PATH, cwd));
  return execLocally({ ...command, command: ["sh", "-euc", command.script, "sh", ...args] }, { cwd, env });
}
