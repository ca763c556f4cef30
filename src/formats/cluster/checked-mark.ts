import { CHECKED_ANNOTATION, FORMER_RESTORED_ANNOTATION } from "../kubernetes-keys.ts";

/**
 * On a claim that castle has found with data, or has restored: "DISK" or "DISK SNAPSHOT". A claim outlives its data, for
 * example when its node is replaced, so the snapshot counts only for that disk.
 */
export interface CheckedMark {
  /** Undefined for a claim that 0.5.0 has restored, because its annotation names no disk. */
  readonly disk?: string | undefined;
  readonly snapshot?: string | undefined;
}

/** Returns undefined if castle has not checked the claim. */
export function parseCheckedMark(annotations: Readonly<Record<string, string>>): CheckedMark | undefined {
  const text = annotations[CHECKED_ANNOTATION];
  if (text === undefined) return FORMER_RESTORED_ANNOTATION in annotations ? {} : undefined;
  const [disk, snapshot] = text.split(" ");
  return { disk, snapshot };
}

/** @returns the annotations to set */
export function formatCheckedMark(disk: string, snapshot: string | undefined): Record<string, string> {
  return { [CHECKED_ANNOTATION]: `${disk} ${snapshot ?? ""}`.trim() };
}
