/** Clocks differ by this much without anything being wrong. */
export const CLOCK_TOLERANCE_MS = 15 * 60 * 1000;

export function isFromFuture({ taken }: { readonly taken: Date }, now: Date): boolean {
  return taken.getTime() - now.getTime() > CLOCK_TOLERANCE_MS;
}
