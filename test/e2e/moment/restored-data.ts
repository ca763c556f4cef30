import { mkdtemp, rm } from "node:fs/promises";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { execa } from "execa";
import type { CastleCommand } from "../castle-command.ts";
import { ensureWritersImage, WRITERS_ENVIRONMENT } from "../../fixtures/writers-image.ts";
import { checkShape, listClaims, type Writer } from "./writers.ts";

/** The mounts and PostgreSQL end with these namespaces. */
const ISOLATED = ["--mount", "--net", "--ipc", "--pid", "--kill-child"];
const CHECK = `root=$1 kind=$2 program=$3 data=$4 wal=$5
mount --bind -o ro "$program" "$root/app"
mount --bind "$data" "$root/data"
mount -t tmpfs tmpfs "$root/tmp"
mount -t tmpfs tmpfs "$root/dev"
mknod -m 666 "$root/dev/null" c 1 3
mknod -m 666 "$root/dev/urandom" c 1 9
mkdir -m 1777 "$root/dev/shm"
if [ -n "$wal" ]; then mount --bind "$wal" "$root/wal"; chown -R 999:999 "$data" "$wal"; fi
exec chroot "$root" env -i PATH=${WRITERS_ENVIRONMENT.PATH} LANG=${WRITERS_ENVIRONMENT.LANG} python3 -B /app/writer.py check "$kind"`;

/** Extracts the writer's claims from a backup, and opens them on the host with the programs of its image. */
export async function checkRestoredData(castle: CastleCommand, backup: string, writer: Writer) {
  const { root } = await ensureWritersImage();
  const folder = await mkdtemp(join(castle.folder, "restored-"));
  try {
    const claims = listClaims(writer);
    for (const claim of claims) await castle.run("backup", "extract", claim, ".", folder, "--backup", backup);
    const program = fileURLToPath(new URL(".", import.meta.url));
    const args = [root, writer.kind, program, ...claims.map((claim) => join(folder, basename(claim)))];
    const { stdout, stderr } = await execa("unshare", [...ISOLATED, "sh", "-ec", CHECK, "check", ...args]);
    const { lastWrite, damage } = checkShape.parse(JSON.parse(stdout));
    const [panic = ""] = /PANIC: .*/.exec(stderr) ?? [];
    return { lastWrite, damage: damage && `${damage} ${panic}`.trim() };
  } finally {
    await rm(folder, { recursive: true });
  }
}
