import { basename, dirname } from "node:path";
import type { CastleContext } from "../../cluster/context/context.ts";
import {
  nameOrigin,
  openBackupHistory,
  openLocalHistory,
  warnOfHistory,
} from "../../cluster/secrets/secret-history.ts";
import { loadUserIdentity } from "../../cluster/secrets/secret-store.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { decryptSaved } from "../../clients/secrets/lineage.ts";
import { listVersionFiles } from "../../clients/secrets/history.ts";
import type { VersionFile } from "../../formats/secrets/history-name.ts";
import { addFormerIdentities } from "../../clients/secrets/version.ts";
import { hashShort, type Version } from "../../formats/secrets/store-file.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { decryptSides } from "../../clients/secrets/encrypted-file.ts";
import { run } from "../../support/run.ts";

export interface SavedVersion extends VersionFile {
  /** The histories that have it. */
  readonly places: readonly string[];
  /** Undefined: the identity does not open it. */
  readonly version: Version | undefined;
  /** It was written for the hypervisor and the kind of store in castle.yaml. */
  readonly isOwnOrigin: boolean;
}

/** All versions under the cluster's name, on this computer and in the backup location. Newest first. */
export async function readSavedVersions(
  context: CastleContext,
  current: Version,
  place?: string,
): Promise<readonly SavedVersion[]> {
  const saved = new Map<string, SavedVersion>();
  const origin = hashShort(nameOrigin(context.castle));
  for (const history of [openLocalHistory(context), await openBackupHistory(context, current, place)]) {
    if (history === undefined) continue;
    const files =
      (await listVersionFiles(history).catch((error: unknown) => warnOfHistory(context, history, error))) ??
      [];
    if (files.length === 0) continue;
    let identity = addFormerIdentities(await loadUserIdentity(context, history.description), [current]);
    for (const file of files) {
      const known = saved.get(file.name);
      const version =
        known?.version ?? (await decryptSaved((await history.read(file.name)) ?? "", identity, file.id));
      if (version !== undefined) identity = addFormerIdentities(identity, [version]);
      const places = [...(known?.places ?? []), history.description];
      saved.set(file.name, { ...file, version, places, isOwnOrigin: file.origin === origin });
    }
  }
  return [...saved.values()].toSorted((one, other) => (one.name < other.name ? 1 : -1));
}

/** From the last commit on any branch that wrote the file. */
export async function readCommittedVersions(
  context: CastleContext,
  path: string,
): Promise<readonly Version[]> {
  const git = async (...args: string[]) =>
    (
      await run("git", ["-C", dirname(path), ...args], { signal: context.signal }).catch(ignoreFailure)
    )?.stdout.trim();
  const options = ["--all", "--full-history", "--no-show-signature", "--diff-filter=AM", "--format=%H", "-1"];
  const commit = await git("log", ...options, "--", basename(path));
  const text = commit && (await git("show", `${commit}:./${basename(path)}`));
  return text ? decryptSides(text, await loadUserIdentity(context, path)) : [];
}

/** @throws CastleError secrets/no-version */
export function selectVersion(saved: readonly SavedVersion[], id: string): Version {
  const found = saved.find((one) => one.id === id.toLowerCase());
  if (found?.version !== undefined) return found.version;
  throw new CastleError("secrets/no-version", {
    message:
      found === undefined
        ? `There is no version ${JSON.stringify(id.slice(0, 200))}`
        : `This computer's age identity does not open version ${id}`,
    hint: "castle secrets history lists the versions",
  });
}
