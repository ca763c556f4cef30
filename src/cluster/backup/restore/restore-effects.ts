import type { SavedClaim } from "../../../formats/backup/contents.ts";
import { nameSaved } from "../volumes/claims/definitions.ts";
import { findNesting } from "../volumes/claims/overlap.ts";
import type { Copy } from "../volumes/claims/volume-content.ts";
import { type Recovery, savedStateShape } from "../../../formats/cluster/hold.ts";
import { type Effect, findRestore, isOverwritten, type RestoreEffect } from "../../infrastructure/effects.ts";

/** @param backup the path or address of the backup that took the snapshot, which the caller has opened */
export function toRestoreEffect(
  claim: string,
  { snapshot, taken, foreignOrigin }: Pick<Copy, "snapshot" | "taken" | "foreignOrigin">,
  backup: string,
  { ifEmpty }: { readonly ifEmpty: boolean },
): RestoreEffect {
  return {
    kind: "restore-volume",
    claim,
    snapshot,
    taken,
    backup,
    ...(ifEmpty && { ifEmpty }),
    ...(foreignOrigin !== undefined && { origin: foreignOrigin }),
  };
}

/** The claims that these holds overwrite, and the claims whose folders contain one of them. */
export function listOverwrites(recoveries: readonly Recovery[]): readonly Effect[] {
  const overwritten = recoveries.filter(({ overwrites }) => overwrites === true);
  return recoveries.flatMap((one): readonly Effect[] => {
    const effect = { kind: "overwrite-volume", claim: nameSaved(one.saved) } as const;
    if (overwritten.includes(one))
      return [{ ...effect, ...(one.replaces !== undefined && { isRetained: true }) }];
    return overwritten.flatMap(({ saved }) => {
      const folder = findNesting(one.saved, saved);
      return folder === undefined ? [] : { ...effect, folder: folder || "." };
    });
  });
}

/** The record of a claim's hold. With the planned snapshot, a checkout that finds no backups does not let it start empty. */
export function toRecovery(saved: SavedClaim, effects: readonly Effect[]): Recovery {
  const claim = nameSaved(saved);
  const restore = findRestore(effects, claim);
  if (restore?.isSaved === true) return { saved, save: savedStateShape.parse(restore) };
  const { backup, snapshot } = restore ?? {};
  return { saved, backup, snapshot, ...(isOverwritten(effects, claim) && { overwrites: true }) };
}
