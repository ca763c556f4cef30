import { describeArchive } from "../volumes/claims/wal-archive.ts";
import { findDatabase } from "../volumes/selection.ts";
import type { Decision } from "./choose-snapshots.ts";

function nameDatabase({ claim, saved }: Decision): string {
  return (saved && findDatabase(saved.claim.metadata)) ?? claim;
}

/** One sentence for each database with a WAL archive that may lose its data. */
export function describeArchives(decisions: readonly Decision[]): readonly string[] {
  const notes = decisions.flatMap((decision) => {
    const { archive, copy, isLost, recovery, saved } = decision;
    if (isLost !== true && recovery === undefined) return [];
    const found = archive ?? (copy && saved?.walArchive);
    return found === undefined
      ? []
      : describeArchive(nameDatabase(decision), found, { isRestored: archive === undefined });
  });
  return [...new Set(notes)];
}
