import { CHECKED_ANNOTATION, FORMER_RESTORED_ANNOTATION } from "../kubernetes-keys.ts";

/**
 * On a claim that castle has found with data, or has restored: "DISK" or "DISK SNAPSHOT SECONDS". A claim outlives its data,
 * for example when its node is replaced, so the snapshot counts only for that disk.
 */
export interface CheckedMark {
  /** Undefined for a claim that 0.5.0 has restored, because its annotation names no disk. */
  readonly disk?: string | undefined;
  readonly snapshot?: string | undefined;
  /** By the node's clock. 0.6.0 did not record it. */
  readonly filledAt?: number | undefined;
}

/** Returns undefined if castle has not checked the claim. */
export function parseCheckedMark(annotations: Readonly<Record<string, string>>): CheckedMark | undefined {
  const text = annotations[CHECKED_ANNOTATION];
  if (text === undefined) return FORMER_RESTORED_ANNOTATION in annotations ? {} : undefined;
  const [disk, snapshot, seconds] = text.split(" ");
  return { disk, snapshot, filledAt: Number(seconds) || undefined };
}

/** @returns the annotations to set */
export function formatCheckedMark({ disk, snapshot, filledAt }: CheckedMark): Record<string, string> {
  return { [CHECKED_ANNOTATION]: [disk, snapshot, filledAt].join(" ").trim() };
}
