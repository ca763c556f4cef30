import type { Castle } from "../../spec/castle.ts";

/** Which certificates to trust for a cluster's sites. */
export interface SiteTrust {
  /** PEM of the roots; undefined: those that this machine trusts. */
  readonly ca: string | undefined;
  /** False for the staging CA, which no system trusts. */
  readonly verified: boolean;
}

/** @param roots PEM of the roots of the infrastructure's own authority, which replaces the spec's */
export function siteTrust({ ingress }: Castle, roots: string | undefined): SiteTrust {
  const tls = ingress?.tls;
  return { ca: roots ?? tls?.ca, verified: roots !== undefined || tls?.acme !== "letsencrypt-staging" };
}
