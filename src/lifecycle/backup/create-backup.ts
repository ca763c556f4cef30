import type { BackupStorage } from "../../backup/storage/storage.ts";
import { type Retention, findExpired } from "../../backup/retention.ts";
import type { Secret } from "../../support/secret.ts";
import type { CastleRun } from "../castle-run.ts";
import { deriveRecipient, sealBackup } from "../../backup/archive.ts";
import { backupFileName } from "../../backup/file-name.ts";
import { readBackups, removeBackup } from "../../backup/stored-backups.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { runStep } from "../../journal/step.ts";
import { type SecretStore, readAllSecrets } from "../../secrets/store.ts";
import { clusterIdentity } from "../../talos/cluster-identity.ts";
import { getVersion } from "../../talos/machine.ts";
import { readCredentials } from "../../talos/talosconfig.ts";
import { NodeClients } from "../infrastructure/node-clients.ts";
import { sha256 } from "../../support/sha256.ts";
import { type EtcdReading, readEtcd } from "./read-etcd.ts";
import { listLocked } from "../../spec/locked-files.ts";
import { decodeText } from "../../support/decode-text.ts";

/** What a backup needs: it reads the castle and changes nothing in it. */
export interface BackupRun
  extends Pick<CastleRun, "castle" | "infrastructure" | "store" | "report" | "now" | "signal"> {
  /** castle.yaml, as its author wrote it. */
  readonly spec: string;
  /** The age identity that opens the backup again. */
  readonly identity: Secret;
  readonly storage: BackupStorage;
  readonly retention: Retention;
}

export interface CreatedBackup {
  readonly name: string;
  readonly taken: Date;
  readonly bytes: number;
  readonly objects: number;
  /** Names of the older backups that were deleted by the retention rules. */
  readonly removed: readonly string[];
}

/**
 * Writes etcd, secrets, spec and versions into one encrypted file and reads it back before it counts. Then the
 * retention rules delete older backups.
 * @throws CastleError lifecycle/not-raised, talos/…, backup/…
 */
export async function createBackup(run: BackupRun): Promise<CreatedBackup> {
  const { castle, report, storage } = run;
  const secrets = await readSecrets(run.store);
  const [bundle, talosconfig] = [secrets.get("talos-secrets"), secrets.get("talosconfig")];
  if (bundle === undefined || talosconfig === undefined) {
    throw new CastleError("lifecycle/not-raised", {
      message: `Castle ${castle.name} is not raised: ${run.store.description} has no ${bundle === undefined ? "Talos secrets" : "talosconfig"}`,
      hint: "castle up",
    });
  }
  for (const { bytes, message, hint } of listLocked(castle)) {
    if (!/\b(?:contents|manifest|data)"?:/.test(decodeText(bytes))) continue;
    report({
      type: "warning",
      message: `${message}. The backup has it, but no further files that it names`,
      hint,
    });
  }
  const clients = new NodeClients(run, readCredentials(talosconfig));
  try {
    const { reading, talos } = await runStep(report, { id: "snapshot", title: "etcd read" }, async () => {
      const reading = await readEtcd(castle, clients, run.signal);
      const { talos } = await getVersion(await clients.trusted(reading.node), { signal: run.signal });
      return { reading, talos, detail: `${reading.history.objects} objects from ${reading.node.name}` };
    });
    const taken = run.now();
    const name = backupFileName({ castle: castle.name, taken });
    const bytes = await runStep(
      report,
      { id: "keep", title: `Backup kept in ${storage.description}` },
      async () => {
        const sealed = await buildArchive(run, { reading, talos, taken, secrets, bundle });
        await storeVerified(run, name, sealed);
        return { bytes: sealed.byteLength, detail: name };
      },
    );
    const removed = await applyRetention(run);
    return { name, taken, bytes: bytes.bytes, objects: reading.history.objects, removed };
  } finally {
    clients.close();
  }
}

/** Names of the backups that the retention rules would delete if a backup were taken now. */
export async function previewRetention(
  run: Pick<BackupRun, "castle" | "storage" | "retention" | "now">,
): Promise<readonly string[]> {
  const taken = run.now();
  const name = backupFileName({ castle: run.castle.name, taken });
  const kept = await readBackups(run.storage, run.castle.name);
  const then = [{ name, taken, bytes: 0, proof: undefined }, ...kept];
  return findExpired(then, run.retention, taken).map((backup) => backup.name);
}

async function readSecrets(store: SecretStore): Promise<ReadonlyMap<string, Secret>> {
  const values = Object.entries(await readAllSecrets(store));
  return new Map(values.flatMap(([name, value]) => (value === undefined ? [] : [[name, value] as const])));
}

interface ArchiveParts {
  readonly reading: EtcdReading;
  readonly talos: string;
  readonly taken: Date;
  readonly secrets: ReadonlyMap<string, Secret>;
  readonly bundle: Secret;
}

async function buildArchive(
  { castle, spec, identity }: BackupRun,
  { reading, talos, taken, secrets, bundle }: ArchiveParts,
): Promise<Uint8Array> {
  const { id, authority } = clusterIdentity(bundle);
  const { snapshot, history } = reading;
  const manifest = {
    format: 1,
    castle: castle.name,
    taken: taken.toISOString(),
    cluster: id,
    authority,
    talos,
    kubernetes: castle.kubernetes.version,
    etcd: { revision: String(history.revision), objects: history.objects },
  } as const;
  const files = new Map([...(castle.files ?? [])].map(([name, { bytes }]) => [name, bytes]));
  return sealBackup(
    { manifest, snapshot, configuration: { spec, files, secrets } },
    await deriveRecipient(identity),
  );
}

/** Reads the backup back, so that broken storage is found now and not on the day of the restore. */
async function storeVerified({ storage }: BackupRun, name: string, sealed: Uint8Array): Promise<void> {
  await storage.write(name, sealed);
  const stored = await storage.read(name);
  if (stored !== undefined && sha256(stored) === sha256(sealed)) return;
  throw new CastleError("backup/place", {
    message: `${storage.description} did not store the backup correctly: ${name} ${stored === undefined ? "is not there" : "reads back differently"}`,
    hint: "give another place: castle backup --to FOLDER",
  });
}

async function applyRetention({
  castle,
  report,
  storage,
  retention,
  now,
}: BackupRun): Promise<readonly string[]> {
  const names = findExpired(await readBackups(storage, castle.name), retention, now()).map(
    ({ name }) => name,
  );
  if (names.length === 0) return names;
  await runStep(report, { id: "retention", title: "Older backups deleted" }, async () => {
    for (const name of names) await removeBackup(storage, name);
    return { detail: `${names.length}` };
  });
  return names;
}
