import type { DoctorInput } from "./rule.ts";

/** How long a new object may wait for something that is created along with it. */
export const SETTLE_MS = 30_000;

/** Milliseconds between a time and the examination. An unknown time counts as long ago. */
export function measureAge({ at }: Pick<DoctorInput, "at">, time: string | undefined): number {
  return at && time ? at.getTime() - Date.parse(time) : Number.POSITIVE_INFINITY;
}

/** Milliseconds from one time to another. NaN if either is unknown, so that every comparison is false. */
export function measureSpan(from = "", to = ""): number {
  return Date.parse(to) - Date.parse(from);
}
