import { z } from "zod";

/* The entry `machine-records`: what each machine passes on to the next one, by node name. */

/** In the order in which a machine gets them: a rule may refer to an alias or an IP set, and an HA rule to a resource. */
export const KINDS = [
  "pool",
  "permission",
  "alias",
  "ipset",
  "ipset-entry",
  "rule",
  "firewall",
  "backup",
  "exclusion",
  "replication",
  "ha",
  "ha-rule",
] as const;
export type Kind = (typeof KINDS)[number];

/** Something about a machine that Proxmox keeps outside of its options, and deletes with it. */
export const Membership = z.object({
  kind: z.enum(KINDS),
  /** Unique within its kind. */
  name: z.string(),
  /** As the API takes them. The values of a list are on separate lines. */
  fields: z.record(z.string(), z.string()),
});
export type Membership = z.infer<typeof Membership>;

/** What Proxmox refused to list. */
export const Unread = z.object({
  title: z.string(),
  kinds: z.array(z.enum(KINDS)).readonly(),
  reason: z.string(),
});

/*
 * What a machine passes on is recorded when it is adopted and before it is deleted. The record is in the secret store,
 * which every operator has, and which outlives Proxmox.
 */

export const MachineRecord = z.object({
  host: z.string(),
  address: z.string(),
  /** For a node with an entry in `adopted`. Another node has them only so that a plan can name what it will lack. */
  options: z.record(z.string(), z.string()).optional(),
  memberships: z.array(Membership).readonly(),
  unread: z.array(Unread).readonly().optional(),
});
export type MachineRecord = z.infer<typeof MachineRecord>;

export function isOfCard({ kind, fields }: Membership): boolean {
  return kind === "firewall" && "firewall" in fields;
}

/** Whether the firewall is on, but for no card. 0.5.0 recorded the rules, but not the cards to which they applied. */
export function lacksFirewallCards(memberships: readonly Membership[]): boolean {
  const isOn = memberships.some(({ kind, fields }) => kind === "firewall" && fields["enable"] === "1");
  return isOn && !memberships.some(isOfCard);
}
