import { chmod, lchown, lstat, mkdir, readdir, rename, rm } from "node:fs/promises";
import { basename, join, posix } from "node:path";
import { z } from "zod";
import { runLocalRestic } from "../../../cluster/backup/verify/verify-volumes.ts";
import { parseHeldClaim } from "../../../cluster/backup/restore/place-volumes.ts";
import { volumePath } from "../../../manifests/platform/storage/layout.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { exists } from "../../../support/exists.ts";
import { runStep } from "../../../support/journal/step.ts";
import { parseJson } from "../../../support/json.ts";
import { quoteFileName, quoteMessage } from "../../../support/quote.ts";
import { openScratch } from "../../../support/scratch-folder.ts";
import type { BackupFile } from "../documents.ts";
import type { OpenedClaim } from "./open-claim.ts";

const nodeShape = z.object({
  type: z.string(),
  path: z.string(),
  size: z.number().default(0),
  mtime: z.string(),
});
const TYPES: Record<string, BackupFile["type"]> = { file: "file", dir: "folder", symlink: "link" };

export interface FileListing {
  readonly source: string;
  readonly entry: BackupFile;
  readonly found: readonly BackupFile[];
}

/** Finds a path in a claim, and lists it if it is a folder. The path is no pattern, and links are not followed. */
export async function listFiles(claim: OpenedClaim, given: string, recursive: boolean): Promise<FileListing> {
  const { copy } = claim;
  // Every release has used this folder in its snapshots, for every storage class.
  const root = volumePath(parseHeldClaim(copy));
  const source = posix.resolve(root, `./${given}`);
  const found: BackupFile[] = [];
  let rest = Buffer.of();
  await runRestic(claim, ["ls", `--recursive=${recursive}`, copy.snapshot, source], (chunk) => {
    const output = Buffer.concat([rest, chunk]);
    rest = output.subarray(output.lastIndexOf("\n") + 1);
    for (const line of output.toString().split("\n").slice(0, -1)) {
      const node = nodeShape.safeParse(parseJson(line)).data;
      if (node === undefined || !`${node.path}/`.startsWith(`${root}/`)) continue;
      const path = posix.relative(root, node.path) || ".";
      found.push({ path, type: TYPES[node.type] ?? "special", bytes: node.size, modified: node.mtime });
    }
  });
  const [entry] = found;
  if (entry !== undefined && posix.join(root, entry.path) === source) return { source, entry, found };
  throw new CastleError("backup/not-found", {
    message: `${copy.claim} has no ${quoteFileName(given)} in ${copy.backup}`,
    hint: "if it was deleted before then, choose an older one from castle backup list, and add --backup NAME",
  });
}

export interface Extraction {
  readonly path: string;
  readonly target: string;
  readonly dryRun: boolean;
  readonly files: number;
  readonly bytes: number;
  readonly skipped: readonly string[];
}

/**
 * Copies a file or folder into `folder`, under its own name. restic writes to a new private folder, where it meets no link
 * or file of the user's. The result then gets its name in one step.
 */
export async function extractFiles(
  claim: OpenedClaim,
  path: string,
  folder: string,
  dryRun: boolean,
): Promise<Extraction> {
  const { source, entry, found } = await listFiles(claim, path, true);
  const name = posix.basename(source);
  const target = join(folder, name);
  if (entry.type === "special")
    throw extractError(`${quoteFileName(path)} is a device or a pipe`, "choose a file");
  await assertFree(target);
  const sizes = found.flatMap(({ type, bytes }) => (type === "file" ? bytes : []));
  const bytes = sizes.reduce((sum, size) => sum + size, 0);
  const skipped = found.flatMap((one) => (one.type === "special" ? one.path : []));
  const result = { path: entry.path, target, dryRun, files: sizes.length, bytes, skipped };
  if (dryRun) return result;
  const scratch = await mkdir(folder, { recursive: true })
    .then(() => openScratch("extract", folder))
    .catch(({ code }: NodeJS.ErrnoException) => {
      throw extractError(`Cannot write to ${quoteFileName(folder)} (${code})`);
    });
  try {
    const clash = findCaseClash(found);
    if (clash !== undefined && (await exists(join(folder, basename(scratch.path).toUpperCase()))))
      throw extractError(`This file system cannot tell ${quoteFileName(clash)} from another name`);
    const pattern = `/${name.replaceAll(/[\\*?[\]]/g, String.raw`\$&`)}`;
    const args = ["restore", `${claim.copy.snapshot}:${posix.dirname(source)}`, "--include", pattern];
    try {
      await runStep(claim.report, { id: "extract", title: "Files read from the backup" }, () =>
        runRestic(claim, [...args, "--target", scratch.path, "--sparse", "--exclude-xattr=*"]),
      );
    } finally {
      // Also after a failure, because a folder without permissions could not be deleted.
      await takeOver(Buffer.from(scratch.path), await lstat(scratch.path));
    }
    await assertFree(target);
    await rename(join(scratch.path, name), target);
    return result;
  } finally {
    await scratch.remove();
  }
}

/** restic's errors may contain the names of files. */
async function runRestic(claim: OpenedClaim, args: readonly string[], onStdout?: (chunk: Buffer) => void) {
  const run = { ...claim, step: "extract" };
  await runLocalRestic(run, claim.copy, [...args, "--no-lock"], onStdout).catch((error: unknown) => {
    if (!isFailure(error)) throw error;
    const { code, message, hint = "" } = error;
    const next = code === "command/disk-full" ? "free up space, or choose another folder" : hint;
    throw new CastleError(code, { message: quoteMessage(message), hint: next });
  });
  return undefined;
}

async function assertFree(target: string): Promise<void> {
  if (await lstat(target).catch(() => false))
    throw extractError(`${quoteFileName(target)} already exists, and castle replaces nothing`);
}

function extractError(message: string, hint = "name another folder after the path"): CastleError {
  return new CastleError("command/usage", { message, hint });
}

/** A path that differs from another only in case or Unicode form: on a Mac, the link `docs` could replace the folder `Docs`. */
export function findCaseClash(files: readonly Pick<BackupFile, "path">[]): string | undefined {
  const seen = new Set<string>();
  return files.find(({ path }) => seen.size === seen.add(path.normalize().toLowerCase()).size)?.path;
}

/** Gives a folder's contents to the user, without setuid bits and devices. A name need not be UTF-8. */
async function takeOver(folder: Buffer, owner: { readonly uid: number; readonly gid: number }) {
  for (const name of await readdir(folder, { encoding: "buffer" })) {
    const path = Buffer.concat([folder, Buffer.from("/"), name]);
    const stats = await lstat(path);
    if (stats.uid !== owner.uid || stats.gid !== owner.gid) await lchown(path, owner.uid, owner.gid);
    if (stats.isDirectory())
      await chmod(path, (stats.mode & 0o755) | 0o700).then(() => takeOver(path, owner));
    else if (stats.isFile()) await chmod(path, (stats.mode & 0o755) | 0o600);
    else if (!stats.isSymbolicLink()) await rm(path);
  }
}
