import type { DoctorInput } from "./disease.ts";

/** How long a new object may wait for something that is created along with it. */
export const SETTLE_MS = 30_000;

/** Milliseconds between a time and the examination. An unknown time counts as long ago. */
export function measureAge({ at }: Pick<DoctorInput, "at">, time: Date | null | undefined): number {
  return at && time ? at.getTime() - time.getTime() : Number.POSITIVE_INFINITY;
}
