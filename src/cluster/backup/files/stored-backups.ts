import pMap from "p-map";
import { z } from "zod";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { type BackupVolumes, volumesShape } from "../../../formats/backup/contents.ts";
import {
  originFileName,
  parseBackupName,
  proofFileName,
  volumesFileName,
} from "../../../formats/backup/file-name.ts";
import { readListed } from "../../../clients/storage/listed-files.ts";
import type { BackupStorage, StoredFile } from "../../../clients/storage/storage.ts";
import { parseJson } from "../../../support/json.ts";
import { sortNewestFirst } from "../../../formats/backup/order.ts";
import {
  type Drill,
  type FailedVerification,
  failureShape,
  proofShape,
  type Proof,
  originFileShape,
  type NewOrigin,
  formatJson,
} from "../../../formats/backup/sidecars.ts";

export function describeDrill({ total, others }: Pick<Drill, "total" | "others">): string {
  return `${total - others.length} of ${total} applications started with their data`;
}

export function findLevel({
  name,
  proof,
}: Pick<StoredBackup, "name" | "proof">): "cluster" | "data" | "apps" {
  return proof?.drill?.backup === name && proof.drill.passed ? "apps" : (proof?.level ?? "cluster");
}

/** The last drill of the cluster that wrote this backup. */
export function findLastDrill(backups: readonly StoredBackup[], name: string | undefined): Drill | undefined {
  const { origin } = backups.find((one) => one.name === name) ?? {};
  return backups
    .flatMap(
      (one) =>
        (one.name === name || (origin && one.origin?.lineage === origin.lineage) ? one.proof?.drill : []) ??
        [],
    )
    .toSorted((one, other) => other.at.localeCompare(one.at))[0];
}

/** The information about a backup that is available without decrypting it. */
export interface StoredBackup {
  /** The file's name in its storage. */
  readonly name: string;
  /** The time in its name, unless its origin has a corrected one. */
  readonly taken: Date;
  readonly bytes: number;
  readonly proof: Proof | undefined;
  readonly failure?: FailedVerification | undefined;
  readonly volumes?: BackupVolumes | undefined;
  readonly origin?: z.infer<typeof originFileShape> | undefined;
}

/** Whether it is known who wrote the backup, and which volumes it has. */
export function isDescribed({ origin, volumes }: StoredBackup): boolean {
  return origin !== undefined && (!origin.hasVolumes || volumes !== undefined);
}

/** Whether it has data that the owner has overwritten since. It is never the newest backup, nor a claim's newest copy. */
export function isReplaced({ origin }: { readonly origin?: Pick<NewOrigin, "save"> | undefined }): boolean {
  return origin?.save?.isReplaced === true;
}

export const PARALLEL_READS = 16;

/**
 * The cluster's backups in a storage, newest first.
 * @param detailed how many of them get their `volumes`, which takes a request for each
 * @throws CastleError backup/place
 */
export async function readBackups(
  storage: BackupStorage,
  castle: string,
  detailed = Infinity,
): Promise<readonly StoredBackup[]> {
  const catalog = await openCatalog(storage, castle);
  return describeBackups(catalog, catalog.backups, detailed);
}

/** The backups whose files were deleted, renamed, or never written, but whose lists of volumes are there. */
export async function readFileless(storage: BackupStorage, castle: string): Promise<readonly StoredBackup[]> {
  const catalog = await openCatalog(storage, castle);
  const files = listDescribed(catalog, volumesFileName).filter(({ name }) => !catalog.files.has(name));
  return describeBackups(catalog, findBackups(files, castle), Infinity);
}

/** Every backup that has a file with its origin, even if the backup's own file is renamed or gone. */
export async function readOrigins(catalog: Catalog, castle: string): Promise<readonly StoredBackup[]> {
  const described = findBackups(listDescribed(catalog, originFileName), castle);
  return pMap(described, catalog.addOrigin, { concurrency: PARALLEL_READS });
}

/** The files for which the location has this kind of sidecar. */
export function listDescribed(
  { files }: Catalog,
  nameSidecar: (file: string) => string,
): readonly StoredFile[] {
  const suffix = nameSidecar("");
  return [...files.keys()].flatMap((file) =>
    file.endsWith(suffix) ? { name: file.slice(0, -suffix.length), bytes: 0 } : [],
  );
}

/** The backups that lack the file with their origin, or that with their volumes. */
export async function readPartlyDescribed(
  storage: BackupStorage,
  castle: string,
): Promise<readonly StoredBackup[]> {
  const catalog = await openCatalog(storage, castle);
  const lacksFile = ({ name }: StoredBackup) =>
    !catalog.files.has(originFileName(name)) || !catalog.files.has(volumesFileName(name));
  return describeBackups(catalog, catalog.backups.filter(lacksFile), Infinity);
}

/** Lists the storage. Its `backups` are in the order of their names, and have only what the listing shows; each `add…` reads one file. */
export async function openCatalog(storage: BackupStorage, castle: string): Promise<Catalog> {
  const items = await storage.list();
  const files = new Map(items.map((file) => [file.name, file]));
  /** A file that cannot be parsed does not count. */
  const readSidecar = async <T>(name: string, shape: z.ZodType<T>) => {
    const file = files.get(name);
    const text = file && (await readListed(storage, file));
    return text && shape.safeParse(parseJson(text.toString("utf8"))).data;
  };
  return {
    files,
    backups: findBackups(items, castle),
    addProof: async (backup: StoredBackup): Promise<StoredBackup> => {
      const found = await readSidecar(proofFileName(backup.name), proofShape.or(failureShape));
      return found && "failedAt" in found ? { ...backup, failure: found } : { ...backup, proof: found };
    },
    addVolumes: async (backup: StoredBackup): Promise<StoredBackup> => ({
      ...backup,
      volumes: await readSidecar(volumesFileName(backup.name), volumesShape),
    }),
    addOrigin: async (backup: StoredBackup): Promise<StoredBackup> => {
      const origin = await readSidecar(originFileName(backup.name), originFileShape);
      return { ...backup, origin, taken: new Date(origin?.taken ?? backup.taken) };
    },
  };
}

export interface Catalog {
  readonly files: ReadonlyMap<string, StoredFile>;
  readonly backups: readonly StoredBackup[];
  readonly addProof: (backup: StoredBackup) => Promise<StoredBackup>;
  readonly addVolumes: (backup: StoredBackup) => Promise<StoredBackup>;
  readonly addOrigin: (backup: StoredBackup) => Promise<StoredBackup>;
}

function findBackups(files: readonly StoredFile[], castle: string): readonly StoredBackup[] {
  return sortNewestFirst(
    files.flatMap(({ name, bytes }) => {
      const parsed = parseBackupName(name);
      return parsed?.castle === castle ? [{ name, taken: parsed.taken, bytes, proof: undefined }] : [];
    }),
  );
}

async function describeBackups(
  { addProof, addVolumes, addOrigin }: Catalog,
  backups: readonly StoredBackup[],
  detailed: number,
): Promise<readonly StoredBackup[]> {
  const dated = sortNewestFirst(await pMap(backups, addOrigin, { concurrency: PARALLEL_READS }));
  return pMap(
    [...dated.entries()],
    async ([index, backup]) => addProof(index < detailed ? await addVolumes(backup) : backup),
    { concurrency: PARALLEL_READS },
  );
}

export async function readCorrectedDate(storage: BackupStorage, name: string): Promise<string | undefined> {
  const text = await storage.read(originFileName(name));
  return originFileShape.safeParse(parseJson(text?.toString("utf8") ?? "")).data?.taken;
}

/** Replaces an earlier proof. */
export function writeFailure(
  storage: BackupStorage,
  name: string,
  failure: FailedVerification,
): Promise<void> {
  return storage.write(proofFileName(name), formatJson(failure));
}

/** The level `data` does not replace the record that a cluster was started from the same file. */
export async function writeProof(storage: BackupStorage, name: string, proof: Proof): Promise<void> {
  const text = proof.level === "data" ? await storage.read(proofFileName(name)) : undefined;
  const earlier = proofShape.safeParse(parseJson(text?.toString("utf8") ?? "")).data;
  if (earlier?.sha256 === proof.sha256 && earlier.level !== "data") return;
  await storage.write(proofFileName(name), formatJson(proof));
}

/**
 * Deletes a backup and its related files. The verification record is deleted last, so a verified backup never looks
 * unverified.
 */
export async function removeBackup(storage: BackupStorage, name: string): Promise<void> {
  await storage.remove(name);
  await storage.remove(volumesFileName(name));
  await storage.remove(originFileName(name));
  await storage.remove(proofFileName(name));
}

/** A larger file is read back in parts, so that it is not in memory twice. */
const COMPARED_BYTES = 32 * 1024 ** 2;

/** Reads the file back, so that broken storage is found now and not on the day of the restore. */
export async function storeVerified(
  storage: BackupStorage,
  name: string,
  content: Uint8Array,
): Promise<void> {
  await storage.write(name, content);
  for (let start = 0; start === 0 || start < content.byteLength; start += COMPARED_BYTES) {
    // Neighbors share one byte. In the last range, that byte shows if the stored file is longer.
    const range = { start, end: start + COMPARED_BYTES };
    const stored = await storage.read(name, content.byteLength > COMPARED_BYTES ? range : undefined);
    if (stored?.equals(content.subarray(start, range.end + 1)) === true) continue;
    throw new CastleError("backup/place", {
      message: `${storage.description} did not store the backup correctly: ${name} ${stored === undefined ? "is missing" : "differs from what was written"}`,
      hint: "choose another location: castle backup --to FOLDER",
    });
  }
}
