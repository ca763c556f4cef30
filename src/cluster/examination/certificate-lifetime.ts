import type { CertificateLifetime } from "./examination.ts";
import { DAY_MS } from "../../support/units.ts";

/** How long before expiry a certificate is reported. */
const WARN_BEFORE_MS = 14 * DAY_MS;
/** The threshold for short-lived certificates, as a fraction of their lifetime. Renewal happens earlier. */
const SHORT_LIFE_SHARE = 0.2;

/** Describes the expiry of a certificate that has expired or expires soon. */
export function describeExpiry(
  { from, until }: Omit<CertificateLifetime, "object">,
  at: Date,
): string | undefined {
  const left = until.getTime() - at.getTime();
  const life = from === undefined ? Number.POSITIVE_INFINITY : until.getTime() - from.getTime();
  if (left > Math.min(WARN_BEFORE_MS, life * SHORT_LIFE_SHARE)) return undefined;
  if (left <= 0) return `it expired on ${until.toISOString()}`;
  return left < DAY_MS
    ? `it expires in ${Math.floor(left / 3_600_000)} hours`
    : `it expires in ${Math.floor(left / DAY_MS)} days`;
}
