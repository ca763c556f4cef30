import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { CastleError } from "../../../src/support/errors/castle-error.ts";
import { Secret } from "../../../src/support/secret.ts";
import { DISK_PATH } from "../../../src/formats/cluster/data-disk.ts";
import { HOST } from "../../../src/cluster/backup/volumes/claims/temporary-pods.ts";
import type { MoverCommand } from "../../../src/cluster/volumes/mover.ts";
import { execLocally } from "./local-exec.ts";

/**
 * Runs a mover's script in ROOT/NODE, which stands for that node's data disk. A node without a folder is off. The node's
 * cgroups are those at ROOT/cgroup.
 */
export async function openFolderMover(root: string, restic: string, command: MoverCommand) {
  const cwd = join(root, command.node);
  if (!existsSync(cwd)) throw new CastleError("volume/unreachable", { message: "off" });
  const env: NodeJS.ProcessEnv = {
    PATH: `${dirname(restic)}:${dirname(process.execPath)}:/usr/bin:/bin`,
    TMPDIR: root,
  };
  const locate = (word: string) =>
    word.replace(`${HOST}/sys/fs`, root).replace(`${HOST}/`, "/").replace(DISK_PATH, cwd);
  env["VOLUME"] = command.via?.bind && locate(command.via.bind.source);
  for (const [name, value] of Object.entries(command.env ?? {}))
    env[name] = value instanceof Secret ? value.reveal() : value;
  const args = (command.args ?? []).map(locate);
  return execLocally(
    { ...command, command: ["sh", "-euc", locate(command.script), "sh", ...args] },
    { cwd, env },
  );
}
