import { mkdir, writeFile } from "node:fs/promises";
import { dirname, relative, resolve } from "node:path";
import type { BackupContents } from "../../formats/backup/contents.ts";
import { type ProxmoxOptions, readProxmoxToken, refitSpec } from "../../clients/machines/providers.ts";
import { parseBackupName } from "../../formats/backup/file-name.ts";
import { describeOrigin } from "../../cluster/backup/files/origin.ts";
import { nameHypervisor, nameProxmox, readOrigin } from "../../formats/backup/origin.ts";
import { readBackups, type StoredBackup } from "../../cluster/backup/files/stored-backups.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { readSopsKeys } from "../../clients/secrets/own-keys.ts";
import { editVersions } from "../../spec/edit/versions-edit.ts";
import { assertUnlocked } from "../../spec/locked-files.ts";
import { listFileBytes } from "../../spec/values.ts";
import { exists } from "../../support/exists.ts";
import { quoteForShell } from "../../support/quote.ts";
import {
  decryptBackup,
  findBackup,
  findBackupFile,
  type FoundBackup,
} from "../../cluster/backup/find-backups.ts";
import { openStorageAt } from "../../cluster/backup/open-storage.ts";
import type { HostContext, SpecFile, CastleContext } from "../../cluster/context/context.ts";
import { parseSpecFile, readBareSpec, readSpecText } from "../../cluster/config/spec-file.ts";
import { fetchSecrets } from "../../cluster/secrets/current-secrets.ts";
import type { VolumeBytes } from "../../spec/edit/other-hardware.ts";
import type { VolumeFlags } from "./check-volumes.ts";
import { type CompletedBackup, completeBackup } from "./complete-backup.ts";
import { listCandidates } from "../backup/files/list-candidates.ts";
import { sumRestored } from "./move/plan-move.ts";

const NO_SPEC_HINT =
  "without a castle.yaml, specify the backup file or its location: castle restore FILE, or castle restore newest --from PLACE";

export interface OpenFlags extends Partial<VolumeFlags> {
  readonly file: string;
  readonly from?: string;
  /** The hosts to which the backup's castle.yaml is adapted. */
  readonly proxmox?: ProxmoxOptions | undefined;
}

export interface OpenedRestore {
  readonly spec: SpecFile;
  readonly location: FoundBackup;
  readonly contents: CompletedBackup;
  /** The files that only the backup has, by their paths. */
  readonly missing: ReadonlyMap<string, Uint8Array>;
  readonly restored: NonNullable<CastleContext["restored"]>;
}

/**
 * Opens a backup and reads the spec. The backup stands in for the spec and its files where they do not exist. Writes
 * nothing: `missing` has those files by their absolute paths.
 * @throws CastleError backup/…, spec/…, secrets/…
 */
export async function openRestore(
  context: HostContext,
  backup: string,
  flags: OpenFlags,
): Promise<OpenedRestore> {
  const { file, from, proxmox } = flags;
  const hasSpec = await exists(resolve(context.cwd, file));
  // A repeated command must choose the same backup, although its castle.yaml would prefer an older one from these hosts.
  const usesSpec = hasSpec && (proxmox === undefined || backup !== "newest");
  const location =
    (await findBackupFile(context, backup)) ??
    (usesSpec || from === undefined ? undefined : await findWithoutSpec(context, backup, from)) ??
    (await findBackup({ ...context, ...(await readBareSpec(context, file, NO_SPEC_HINT)) }, backup, from));
  const contents = await decryptBackup(context, location);
  const text = hasSpec ? await readSpecText(context, file) : contents.spec;
  const keys = await readSopsKeys({ get: (secret) => Promise.resolve(contents.secrets.get(secret)) });
  const saved = { ...contents, read: (one: string) => contents.files.get(one), keys };
  const restored = { secrets: contents.secrets, hypervisor: readOrigin(contents).hypervisor };
  const [restoring, versions] = [{ ...context, restored }, hasSpec ? contents.manifest : undefined];
  // Before the spec's values are read, because the history may have newer ones.
  const bare = await parseSpecFile(context, { file, text }, "skip", versions);
  await fetchSecrets({ ...restoring, ...bare }, location.storage.description);
  const read = await parseSpecFile(restoring, { file, text }, saved, versions);
  assertUnlocked(read.castle);
  const completed: CompletedBackup = flags.skipVolumes
    ? { ...contents, lacking: [] }
    : await completeBackup({ ...restoring, ...read }, location, contents);
  const bytes = sumRestored(completed.manifest.volumes?.held ?? [], flags);
  const fitted =
    proxmox && (hasSpec ? assertOnHosts(read, proxmox) : await refit(context, read, bytes, proxmox));
  const adapted = fitted === undefined ? read : await parseSpecFile(restoring, { file, text: fitted }, saved);
  const spec = hasSpec ? read : pinVersions(adapted, contents);
  const missing = await findMissing(context, spec, contents);
  if (!hasSpec) {
    assertInside(context, spec, [...missing.keys()]);
    missing.set(spec.path, Buffer.from(spec.text));
  }
  return { spec, location, contents: completed, missing, restored };
}

/** The names of the files show their clusters. */
async function findWithoutSpec(context: HostContext, backup: string, from: string) {
  const storage = openStorageAt(context, from, context.cwd);
  const found = (name: string) => ({ storage, name, argument: `${name} --from ${quoteForShell(from)}` });
  if (backup !== "newest") return found(backup);
  const names = new Set((await storage.list()).flatMap(({ name }) => parseBackupName(name)?.castle ?? []));
  const lists = await Promise.all([...names].map((castle) => readBackups(storage, castle, 0)));
  const candidates = lists.map((all) => listCandidates(all));
  const newest = candidates.flatMap(([first]) => first?.name ?? []);
  if (newest[0] !== undefined && newest.length === 1) {
    warnOfOtherOrigin(context, candidates.flat());
    return found(newest[0]);
  }
  throw new CastleError("backup/not-found", {
    message: `${storage.description} has ${newest.length === 0 ? "no backups" : "backups of several clusters"}`,
    hint:
      newest.length === 0
        ? "check the location in --from"
        : `specify one instead of newest: ${newest.join(", ")}`,
  });
}

/** A repaired host starts its former cluster, whose schedule then writes the newest backups, with old data. */
function warnOfOtherOrigin({ report }: HostContext, [newest, ...older]: readonly StoredBackup[]): void {
  const { name, origin } = newest ?? {};
  const other =
    origin && older.find((one) => one.origin !== undefined && one.origin.lineage !== origin.lineage);
  if (origin === undefined || other?.origin === undefined) return;
  report({
    type: "warning",
    message: `${name} is from ${describeOrigin(origin)}. If that is a former host that has started again, its data is outdated`,
    hint: `in that case, specify the newest backup from ${describeOrigin(other.origin)}: ${other.name}`,
  });
}

function refit(
  context: HostContext,
  spec: SpecFile,
  bytes: VolumeBytes,
  { endpoint, trust, ...network }: ProxmoxOptions,
) {
  const options = { ...network, spec, bytes, signal: context.signal };
  return refitSpec({ endpoint, trust, token: readProxmoxToken(context) }, options);
}

/** An interrupted restore has already written castle.yaml for these hosts. */
function assertOnHosts({ castle, path }: SpecFile, { endpoint }: ProxmoxOptions): undefined {
  if (nameHypervisor(castle) === nameProxmox(endpoint)) return undefined;
  throw new CastleError("spec/exists", {
    message: `${path} is not for ${endpoint}, and castle does not overwrite it`,
    hint: "run the command in an empty folder, where it adapts the backup's castle.yaml; or edit this one, and leave out --endpoint",
  });
}

/** The saved spec may leave its versions to defaults that have changed since. */
function pinVersions(spec: SpecFile, { manifest: { talos, kubernetes } }: BackupContents): SpecFile {
  const { castle, text, path } = spec;
  if (castle.talos.version === talos && castle.kubernetes.version === kubernetes) return spec;
  return { ...spec, ...editVersions(text, path, { talos, kubernetes }, castle.files) };
}

async function findMissing({ report }: HostContext, { castle, folder }: SpecFile, backup: BackupContents) {
  const missing = new Map<string, Uint8Array>();
  for (const [name, bytes] of listFileBytes(castle)) {
    const path = resolve(folder, name);
    if (!(await exists(path))) missing.set(path, bytes);
    else if (Buffer.compare(bytes, backup.files.get(name) ?? bytes) !== 0) {
      const hint = "to use the backup's copy, move the file away first";
      report({
        type: "warning",
        message: `${name} has changed since the backup; the current version is used`,
        hint,
      });
    }
  }
  return missing;
}

/** The user has not seen a spec that comes from the backup, so its paths must stay in the folders that they chose. */
function assertInside({ cwd }: HostContext, { folder }: SpecFile, paths: readonly string[]): void {
  const outside = paths.find((path) => [cwd, folder].every((root) => relative(root, path).startsWith("../")));
  if (outside === undefined) return;
  throw new CastleError("backup/place", {
    message: `The backup's castle.yaml needs ${outside}, which is outside this folder; nothing was changed`,
    hint: "for a path with ../, restore castle.yaml into a subfolder: -f cluster/castle.yaml; or put your castle.yaml here first",
  });
}

/** Never replaces a file. */
export async function writeMissingFiles(missing: ReadonlyMap<string, Uint8Array>): Promise<void> {
  for (const [path, bytes] of missing) {
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, bytes, { flag: "wx", mode: 0o600 });
  }
}
