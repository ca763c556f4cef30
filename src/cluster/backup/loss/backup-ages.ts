import { chooseCopy } from "../files/choose-copy.ts";
import { listWithinTimeout } from "../find-backups.ts";
import type { CastleContext } from "../../context/context.ts";
import { formatAge } from "../../volumes/claim-text.ts";

/** For each claim that is about to be lost without a save, says how old its newest backup is, or that it has none. */
export async function describeBackupAges(
  context: CastleContext,
  claims: readonly string[],
): Promise<readonly string[]> {
  const names = [...new Set(claims)].filter((claim) => claim !== "unclaimed");
  if (names.length === 0) return [];
  const listing = await listWithinTimeout({ ...context, report: () => undefined });
  if ("unreachable" in listing)
    return [`It is unknown whether a backup has ${names.join(", ")}: ${listing.unreachable}.`];
  const sentences = new Map<string, readonly string[]>();
  for (const claim of names) {
    const { copy } = chooseCopy(listing.copies, listing.reader, { claim }) ?? {};
    const taken = copy?.isMissing === true ? undefined : copy?.taken;
    const sentence =
      taken === undefined
        ? "No backup has the data of CLAIMS."
        : `The newest backup of CLAIMS was taken ${formatAge(taken, context.now())}, at ${taken}.`;
    sentences.set(sentence, [...(sentences.get(sentence) ?? []), claim]);
  }
  return [...sentences].map(([sentence, listed]) => sentence.replace("CLAIMS", listed.join(", ")));
}
