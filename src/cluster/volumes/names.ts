import { CastleError } from "../../support/errors/castle-error.ts";
import { type Claim, formatClaim } from "../../manifests/platform/storage/layout.ts";

export function isSameClaim(one: Claim, other: Claim): boolean {
  return one.namespace === other.namespace && one.name === other.name;
}

/** Each claim once, sorted. */
export function uniqueClaims(claims: readonly Claim[]): readonly Claim[] {
  return [...new Map(claims.map((claim) => [formatClaim(claim), claim]))]
    .toSorted(([one], [other]) => one.localeCompare(other))
    .map(([, claim]) => claim);
}

/**
 * Finds the claim that a user means by NAMESPACE/CLAIM, or by CLAIM if that is unique.
 * @throws CastleError volume/not-found, volume/ambiguous
 */
export function resolveClaim(name: string, claims: readonly Claim[]): Claim {
  const matches = uniqueClaims(claims).filter((claim) => claim.name === name || formatClaim(claim) === name);
  const [match] = matches;
  if (match === undefined) {
    throw new CastleError("volume/not-found", {
      message: `There is no volume ${JSON.stringify(name)}`,
      hint: "castle volumes lists them",
    });
  }
  if (matches.length === 1) return match;
  throw new CastleError("volume/ambiguous", {
    message: `${name} is ambiguous: it could be ${matches.map(formatClaim).join(" or ")}`,
    hint: "specify the name with its namespace",
  });
}
