import { z } from "zod";
import { Secret } from "../../support/secret.ts";

/* The entry `ca-rotation`. */

/** The CAs that can be rotated. */
export const AUTHORITY_NAMES = ["talos", "kubernetes"] as const;
export type AuthorityName = (typeof AUTHORITY_NAMES)[number];

/** In PEM. */
export interface Authority {
  readonly certificate: string;
  readonly key: Secret;
}

/** Every node completes a phase before the next one is recorded, so a node is at most one phase behind. */
export const PHASES = ["trust", "issue", "drop"] as const;
export type Phase = (typeof PHASES)[number];

const authorityShape = z.object({
  certificate: z.string(),
  key: z.string().transform((key) => new Secret(key)),
});
export const caRotationShape = z.object({
  /** The Talos cluster ID. */
  cluster: z.string(),
  name: z.enum(AUTHORITY_NAMES),
  phase: z.enum(PHASES),
  old: authorityShape,
  next: authorityShape,
});

/** An unfinished `castle rotate talos-ca` or `kubernetes-ca`, as the secret store records it. */
export type CaRotation = Readonly<z.infer<typeof caRotationShape>>;

const reveal = ({ certificate, key }: Authority) => ({ certificate, key: key.reveal() });

/** The record for the secret store. Stores cannot delete, so a finished rotation leaves an empty one. */
export function formatCaRotation(rotation: CaRotation | undefined): Secret {
  const record = rotation && { ...rotation, old: reveal(rotation.old), next: reveal(rotation.next) };
  return new Secret(JSON.stringify(record ?? {}));
}
