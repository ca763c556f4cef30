import { z } from "zod";
import type { Infer } from "../../support/documents.ts";
import { parseJson } from "../../support/json.ts";

/* .castle/NAME/ledger.json */

const leaseShape = z.object({
  name: z.string(),
  role: z.enum(["controlplane", "worker"]),
  address: z.string(),
  mac: z.string(),
  vmid: z.int(),
});

const unfinishedShape = z.discriminatedUnion("verb", [
  // A node that is being removed.
  z.object({ verb: z.literal("replace"), node: z.string() }),
  z.object({
    verb: z.literal("scale"),
    controlPlanes: z.int(),
    workers: z.int(),
    /** The other pools that change. */
    pools: z.record(z.string(), z.int()).optional(),
    prune: z.boolean().optional(),
    leaving: z.array(z.string()),
  }),
  // A node that is being wiped because its etcd data is useless.
  z.object({ verb: z.literal("ghosts"), node: z.string() }),
]);

const ledgerShape = z.object({
  leases: z.array(leaseShape),
  /** `since` is ISO 8601, UTC. */
  quarantine: z.array(leaseShape.extend({ since: z.string() })),
  /** The address of the API; undefined: the cluster is not created. */
  vip: z.string().optional(),
  /** network.endpoint, if the cluster has one. */
  endpoint: z.string().optional(),
  unfinished: unfinishedShape.optional(),
  /** castle.yaml comes from a backup, and the cluster is not up yet: the arguments of `castle restore`. */
  awaitedRestore: z.string().optional(),
  /** Names of removed nodes whose new machines are not created yet. */
  missing: z.array(z.string()).default([]),
  /** The newest last. Undoing an edit restores the exact text that its author wrote. */
  edits: z.array(z.object({ before: z.string(), after: z.string() })).optional(),
});

/** The current and former assignments of names, addresses, MACs and VM IDs to nodes. */
export type Ledger = Infer<typeof ledgerShape>;
/** The identifiers that are exclusive to one node. */
export type Lease = Infer<typeof leaseShape>;
/** The lease of a removed node. It must not be reused while another machine could be mistaken for that node. */
export type QuarantinedLease = Ledger["quarantine"][number];
/** An operation that was started, so that the next run after an interruption knows what is half done. */
export type UnfinishedOperation = Infer<typeof unfinishedShape>;
/** One edit of castle.yaml that castle made. */
export type SpecChange = NonNullable<Ledger["edits"]>[number];

const fileShape = z.object({ version: z.literal(1), ...ledgerShape.shape });

/** Returns undefined if the text is damaged, or of a later version. */
export function parseLedger(text: string): Ledger | undefined {
  const parsed = fileShape.safeParse(parseJson(text));
  if (!parsed.success) return undefined;
  const { version: _version, ...ledger } = parsed.data;
  return ledger;
}

export function formatLedger(ledger: Ledger): string {
  return `${JSON.stringify({ version: 1, ...ledger }, undefined, 2)}\n`;
}
