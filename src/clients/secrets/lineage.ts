import { mapValues } from "es-toolkit";
import { decryptVersion, listRoots } from "./version.ts";
import { identifyVersion, joinIds, type Version } from "../../formats/secrets/store-file.ts";
import type { Secret } from "../../support/secret.ts";

/*
 * A store lists the IDs of all its earlier versions and values. If each file of the history did so too, the history would
 * grow with the square of the changes. So a file lists only the latest IDs, and older files supply the rest.
 */
const WINDOW = 100;

export function shortenLineage(version: Version): Version {
  const ancestors = joinIds([...listRoots(version), ...version.ancestors.slice(-WINDOW)]);
  if (ancestors.length === version.ancestors.length) return version;
  const entries = mapValues(version.entries, (entry) => ({
    ...entry,
    lineage: entry.lineage.slice(-WINDOW),
  }));
  return { entries, ancestors };
}

/** @param id from the file's name, because a shortened version has another hash */
export async function decryptSaved(
  armored: string,
  identity: Secret,
  id: string,
): Promise<Version | undefined> {
  const version = await decryptVersion(armored, identity);
  return version === undefined || identifyVersion(version) === id ? version : { ...version, id };
}

/** The ancestors that need not be read to complete a version. Of a long lineage, every 51st file is read. */
export function listSkippable({ ancestors, id }: Version): readonly string[] {
  return id === undefined ? ancestors : ancestors.slice(-WINDOW / 2);
}

/**
 * Restores the lineage of a shortened version from its ancestors. If too many of them are missing, the result counts as
 * a child of that version, and a merge may report a conflict that the whole lineage would have resolved.
 */
export function completeLineage(version: Version, byId: ReadonlyMap<string, Version>): Version {
  const { id } = version;
  if (id === undefined) return version;
  const reached = new Set(version.ancestors.toReversed());
  for (const one of reached)
    for (const older of byId.get(one)?.ancestors.toReversed() ?? []) reached.add(older);
  const ancestors = [...reached].toReversed();
  const included = [...ancestors.flatMap((one) => byId.get(one) ?? []), version];
  const entries = mapValues(version.entries, (entry, name) => {
    const lineage = joinIds(included.flatMap((one) => one.entries[name]?.lineage ?? []));
    return { ...entry, lineage };
  });
  const whole = { entries, ancestors };
  return identifyVersion(whole) === id ? whole : { ...whole, ancestors: [...ancestors, id] };
}
