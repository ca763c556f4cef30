import { type BackupClaim, describeOmitted, listClaims } from "../../../cluster/backup/files/claims.ts";
import type { BackupContents } from "../../../formats/backup/contents.ts";
import { openStoredBackup } from "../../../cluster/backup/files/rotated-secrets.ts";
import type { EtcdHistory } from "../../../clients/etcd/history.ts";
import { createSnapshotApi } from "../../../clients/etcd/objects.ts";
import type { BackupStorage } from "../../../clients/storage/storage.ts";
import {
  findLastDrill,
  readBackups,
  writeFailure,
  writeProof,
} from "../../../cluster/backup/files/stored-backups.ts";
import { proofFileName } from "../../../formats/backup/file-name.ts";
import type { Drill } from "../../../formats/backup/sidecars.ts";
import { type BackupLocation, readBackup } from "../../../cluster/backup/find-backups.ts";
import type { CastleContext, HostContext } from "../../../cluster/context/context.ts";
import { findRestic } from "../../../cluster/tools/programs.ts";
import { loadUserIdentity } from "../../../cluster/secrets/secret-store.ts";
import { type ObjectsVerification, verifyObjects } from "./verify-objects.ts";
import { verifyVolumes, type VolumesVerification } from "../../../cluster/backup/verify/verify-volumes.ts";
import { parseHistory } from "../../../cluster/backup/take/read-etcd.ts";
import { castleHome } from "../../../cluster/infrastructure/home.ts";
import { sha256 } from "../../../support/sha256.ts";
import { openRestoreSource } from "../../../cluster/backup/restore/open-repository.ts";
import { createThrowawaySpec, withThrowawayCastle } from "./throwaway-castle.ts";
import { minorOf, type Versions } from "../../../spec/versions.ts";
import { listRequiredParts, openCastleParts } from "../../../cluster/tools/parts.ts";
import { ignoreFailure, isFailure } from "../../../support/errors/failure.ts";
import { findKernelProblems, hostKernel } from "../../../lab/host-kernel.ts";
import { isOptional } from "../../../parts/part.ts";
import { findReleases } from "../../../parts/releases.ts";
import { listForeignVolumes } from "../../../cluster/volumes/foreign.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { offerTools } from "../../../cluster/hypervisor/prerequisites.ts";
import { sqliteTool } from "../../../parts/tool-requirements.ts";
import type { DrilledApplication } from "../documents.ts";

interface RestoredCluster extends ObjectsVerification {
  readonly level: "cluster";
  /** What the temporary cluster ran, if the lab lacks the backup's own versions. */
  readonly versions?: Versions | undefined;
}

export type Verification = {
  /** In the backup's snapshot. */
  readonly objects: number;
  readonly volumes?: VolumesVerification | undefined;
  readonly claims: readonly BackupClaim[];
  readonly applications?: readonly DrilledApplication[];
} & (RestoredCluster | { readonly level: "data"; readonly reason: string });

interface VerificationOptions {
  readonly installTools: boolean;
  readonly timeout?: number | undefined;
  /** The caller's reason to start no cluster. */
  readonly withoutLab?: string | undefined;
  readonly planDrill?: PlanDrill | undefined;
}

/** Checks that this machine can start the backup's applications. @returns a function that starts them */
export type PlanDrill = (
  context: CastleContext,
  source: { readonly backup: BackupContents; readonly storage: BackupStorage },
  options: VerificationOptions,
) => Promise<() => Promise<{ readonly applications: readonly DrilledApplication[] }>>;

/** A drill in which no application started with its data has shown nothing, so it fails. */
export function summarizeDrill(
  applications: readonly DrilledApplication[],
): Pick<Drill, "passed" | "total" | "others"> {
  const others = applications.flatMap(({ name, outcome }) => (outcome === "started" ? [] : name));
  const total = applications.length;
  return {
    passed: !applications.some(({ fails }) => fails) && (total === 0 || others.length < total),
    total,
    others,
  };
}

/** Whether every check of its level has passed. */
export function isVerified(verification: Verification): boolean {
  if ((verification.volumes?.failed ?? []).length > 0) return false;
  if (!summarizeDrill(verification.applications ?? []).passed) return false;
  if (verification.level === "data") return true;
  const { missing, changed, added } = verification.difference;
  const { refused, unseen } = verification.served;
  return [missing, changed, added, refused, unseen].every(({ length }) => length === 0);
}

/**
 * Reads all of a backup's data, restores it into a temporary cluster if this machine can run a lab, and records the
 * result. A failure replaces an earlier proof.
 */
export async function verifyBackup(
  context: CastleContext,
  options: VerificationOptions,
  location: BackupLocation,
): Promise<Verification> {
  const { storage, name } = location;
  const encrypted = await readBackup(location);
  // A read-only location must not hide the damage behind another error.
  const fail = (claims: string[]) =>
    writeFailure(storage, name, { failedAt: context.now().toISOString(), claims }).catch(() =>
      // A full location has no room for the record.
      storage.remove(proofFileName(name)).catch(ignoreFailure),
    );
  try {
    const backup = await openStoredBackup(location, encrypted, await loadUserIdentity(context, name));
    const reason = options.withoutLab ?? (await explainNoLab(context, backup.manifest));
    if (options.planDrill !== undefined && reason !== undefined) {
      const [message, hint] = [`--apps needs a lab. ${reason}`, "run the command without --apps"];
      throw new CastleError("backup/unproven", { message, hint });
    }
    const startApplications = await options.planDrill?.(context, { backup, storage }, options);
    const verification = await verifyContents(context, { ...options, withoutLab: reason }, location, backup);
    if (!isVerified(verification)) {
      await fail(verification.volumes?.failed.map(({ claim }) => claim) ?? []);
      return verification;
    }
    const { level, objects } = verification;
    const proof = { sha256: sha256(encrypted), at: context.now().toISOString(), level, objects };
    const stored = await readBackups(storage, backup.manifest.castle, 0);
    const own = stored.find((one) => one.name === name && one.proof?.drill?.backup === name)?.proof?.drill;
    await writeProof(storage, name, { ...proof, drill: own ?? findLastDrill(stored, name) });
    if (startApplications === undefined) return verification;
    const { applications } = await startApplications();
    const result = { backup: name, at: context.now().toISOString(), ...summarizeDrill(applications) };
    await writeProof(storage, name, { ...proof, drill: result });
    return { ...verification, applications };
  } catch (error) {
    if (isFailure(error) && error.code === "backup/damaged") await fail([]);
    throw error;
  }
}

async function verifyContents(
  context: CastleContext,
  options: VerificationOptions,
  { storage, name }: BackupLocation,
  backup: BackupContents,
): Promise<Verification> {
  const history = parseHistory(backup.snapshot, name);
  const reason = options.withoutLab;
  return {
    objects: history.objects,
    claims: await listAllClaims(context, backup, history),
    volumes: await verifyHeldVolumes(context, options, storage, backup),
    ...(reason === undefined ? await restoreCluster(context, options, backup) : { level: "data", reason }),
  };
}

async function restoreCluster(
  context: CastleContext,
  { installTools, timeout }: VerificationOptions,
  backup: BackupContents,
): Promise<RestoredCluster> {
  // An earlier backup has earlier versions.
  const { talos, kubernetes } = backup.manifest;
  const castle = createThrowawaySpec({
    ...context.castle,
    talos: { ...context.castle.talos, version: talos },
    kubernetes: { ...context.castle.kubernetes, version: kubernetes },
  });
  const versions = { talos: castle.talos.version, kubernetes: castle.kubernetes.version };
  const options = {
    castle,
    folder: "proof",
    command: "backup verify",
    verb: "prove",
    installTools,
    timeout,
  };
  return {
    level: "cluster",
    ...(await withThrowawayCastle(context, options, (run) => verifyObjects(run, backup))),
    versions: versions.talos === talos && versions.kubernetes === kubernetes ? undefined : versions,
  };
}

/** The manifest of a backup that was taken without the Kubernetes API may list none, so the snapshot is read too. */
async function listAllClaims(
  { report, signal }: CastleContext,
  { manifest: { volumes } }: BackupContents,
  history: EtcdHistory,
): Promise<readonly BackupClaim[]> {
  const listed = listClaims(volumes);
  const known = new Set([...listed, ...(volumes?.missing ?? [])].map(({ claim }) => claim));
  const found = await listForeignVolumes(createSnapshotApi(history.keysAt()), signal).catch(ignoreFailure);
  if (found === undefined) {
    const message =
      "castle cannot read the snapshot's PersistentVolumes, so the backup may lack claims that it does not list";
    report({ type: "warning", message, hint: "castle volumes lists the cluster's claims" });
    return listed;
  }
  const others = found.filter(({ claim, object }) => object.status?.phase === "Bound" && !known.has(claim));
  return [...listed, ...others.map(describeOmitted)];
}

/** A volume that could not be backed up fails verification too. A save is not meant to have them all. */
async function verifyHeldVolumes(
  context: CastleContext,
  { installTools, withoutLab }: VerificationOptions,
  storage: BackupStorage,
  backup: BackupContents,
): Promise<VolumesVerification | undefined> {
  if (backup.manifest.volumes === undefined) return undefined;
  const { held, missing, save } = backup.manifest.volumes;
  const gaps = (save === undefined ? missing : []).map(({ claim = "*", node }) => ({
    claim,
    reason: `it was not backed up${node === "" ? "" : ` from ${node}`}`,
  }));
  if (held.length === 0) return { same: [], failed: gaps };
  const repository = await openRestoreSource(storage, backup, held);
  const folder =
    withoutLab === undefined ? (await castleHome(context.folder, context.castle.name)).folder : undefined;
  let offer: Promise<boolean> | undefined;
  const hasSqlite = () => (offer ??= offerSqlite(context, installTools));
  const verification = await verifyVolumes(
    { ...context, repository, folder, hasSqlite, restic: await findRestic(context) },
    held,
  );
  return { ...verification, failed: [...verification.failed, ...gaps] };
}

/** Installs sqlite3 on request. Without it, the rest of the backup is still verified. @returns whether it is there */
export async function offerSqlite(context: HostContext, install: boolean): Promise<boolean> {
  try {
    await offerTools(context, [sqliteTool], install);
    return true;
  } catch (error) {
    if (!isFailure(error) || error.code !== "parts/tools-missing") throw error;
    context.report({
      type: "warning",
      message: "The backup has SQLite databases, which are not checked because sqlite3 is not installed",
      hint: `install sqlite3${install ? "" : ", or run castle backup verify --install-tools"}`,
    });
    return false;
  }
}

/** Why this machine cannot start a cluster from a backup of these versions; undefined if it can. */
export async function explainNoLab(
  { uid }: Pick<CastleContext, "uid">,
  versions: Versions,
  kernel = hostKernel,
): Promise<string | undefined> {
  const nearest = findReleases(versions);
  // Neither etcd nor the API server is sure to read the data of a later minor version.
  if (
    minorOf(nearest.talos) < minorOf(versions.talos) ||
    minorOf(nearest.kubernetes) < minorOf(versions.kubernetes)
  )
    return `A lab has no release as new as Talos ${versions.talos} with Kubernetes ${versions.kubernetes}`;
  const [problem] = await findKernelProblems(nearest.talos, kernel);
  return problem?.message ?? (uid === 0 ? undefined : "Only root can start a lab");
}

/** The same for the cluster's own versions, and a command that does not build parts. */
export async function explainNoReadyLab(context: CastleContext): Promise<string | undefined> {
  const { talos, kubernetes } = context.castle;
  const reason = await explainNoLab(context, { talos: talos.version, kubernetes: kubernetes.version });
  if (reason !== undefined) return reason;
  const castle = createThrowawaySpec(context.castle);
  const store = openCastleParts(context, castle);
  const parts = listRequiredParts(context, castle, []).filter((name) => !isOptional(store.part(name)));
  if ((await store.missing(parts)).length === 0) return undefined;
  return "The lab's parts are not built; castle backup verify builds them";
}
