import type { Secret } from "../../support/secret.ts";
import { decryptSaved, listSkippable } from "./lineage.ts";
import { addFormerIdentities, isSameStore, listBundles, listRoots } from "./version.ts";
import { hashShort, identifyVersion, listTimes, type Version } from "../../formats/secrets/store-file.ts";
import { type VersionFile, parseVersionName } from "../../formats/secrets/history-name.ts";

/*
 * A history has one file for each version of a store, in the store's own format. Files are never changed or deleted,
 * so several computers can share a history without a lock.
 */

/** A folder on this computer or in the backup location. Each call may throw CastleError backup/place. */
export interface History {
  readonly description: string;
  list(): Promise<readonly string[]>;
  read(name: string): Promise<string | undefined>;
  write(name: string, armored: string): Promise<void>;
}

/** Newest first. */
export async function listVersionFiles(history: History): Promise<readonly VersionFile[]> {
  return (await history.list())
    .toSorted()
    .toReversed()
    .flatMap((name) => parseVersionName(name) ?? []);
}

export interface Search {
  readonly known: readonly Version[];
  /** A version belongs to the cluster if it has one of these Talos secrets, now or as former ones. None: it is new. */
  readonly bundles: readonly string[];
  readonly origins: readonly string[];
  readonly identity: () => Promise<Secret>;
}

export interface FoundVersion {
  readonly name: string;
  readonly armored: string;
  readonly version: Version;
}

export interface UnknownVersions {
  readonly found: readonly FoundVersion[];
  readonly locked: readonly (VersionFile & { readonly isDamaged: boolean })[];
}

/**
 * The cluster's versions that the known ones do not include. If there is none, this usually decrypts nothing.
 * @returns in `locked`, those that the identity does not open, or that are incomplete
 */
export async function findUnknownVersions(
  history: History,
  { known, bundles, origins, identity }: Search,
): Promise<UnknownVersions> {
  const found: { readonly name: string; readonly armored: string; readonly version: Version }[] = [];
  const locked: (VersionFile & { readonly isDamaged: boolean })[] = [];
  const seen = new Set(known.flatMap((version) => [identifyVersion(version), ...version.ancestors]));
  // Older files are from an earlier cluster with this name.
  const [since = ""] = known.flatMap(listTimes).toSorted();
  const [own, hashes] = [origins.map(hashShort), bundles.map(hashShort)];
  const isUnknown = bundles.length === 0 && known.flatMap(listRoots).length === 0;
  for (const file of isUnknown ? [] : await listVersionFiles(history)) {
    if (seen.has(file.id) || file.at < since || !own.includes(file.origin)) continue;
    const armored = (await history.read(file.name)) ?? "";
    const related = [...known, ...found.map(({ version }) => version)];
    const keys = addFormerIdentities(await identity(), related);
    const version = await decryptSaved(armored, keys, file.id);
    if (version === undefined && hashes.includes(file.bundle))
      locked.push({ ...file, isDamaged: !armored.includes("-----END AGE") });
    if (version === undefined) continue;
    for (const id of listSkippable(version)) seen.add(id);
    if (related.length > 0 && !related.some((one) => isSameStore(one, version))) continue;
    if (bundles.length === 0 || listBundles(version).some((one) => bundles.includes(one)))
      found.push({ ...file, armored, version });
  }
  return { found, locked: locked.filter(({ id }) => !seen.has(id)) };
}
