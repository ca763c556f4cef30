import { X509Certificate } from "node:crypto";
import { parse } from "yaml";
import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { Secret } from "../../support/secret.ts";

/** The public part of a cluster's identity. */
export interface ClusterIdentity {
  /** The Talos cluster ID. */
  readonly id: string;
  /** SHA-256 of the certificate of the authority that its nodes trust. */
  readonly authority: string;
}

const bundleShape = z.object({
  cluster: z.object({ id: z.string() }),
  certs: z.object({ os: z.object({ crt: z.string() }) }),
});

/**
 * Reads the identity from the output of `talosctl gen secrets`.
 * @throws CastleError talos/malformed
 */
export function clusterIdentity(bundle: Secret): ClusterIdentity {
  try {
    const { cluster, certs } = bundleShape.parse(parse(bundle.reveal()));
    const authority = new X509Certificate(Buffer.from(certs.os.crt, "base64"));
    return { id: cluster.id, authority: authority.fingerprint256.replaceAll(":", "").toLowerCase() };
  } catch {
    // The cause is omitted because the parser's message may quote a secret.
    throw new CastleError("talos/malformed", {
      message: "The cluster's Talos secrets are not a valid talosctl secrets bundle",
    });
  }
}
