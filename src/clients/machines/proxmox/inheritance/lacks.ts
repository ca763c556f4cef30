import type { CastleNode } from "../../../../spec/castle.ts";
import { formatMembership, splitList } from "./memberships.ts";
import { type Membership, lacksFirewallCards } from "../../../../formats/secrets/machine-records.ts";
import type { Predecessor } from "./records.ts";
import {
  explainRefusal,
  isOfBackup,
  isOfFailover,
  type JoinAccess,
  NEEDS_REPLICAS,
  type Obstacle,
  selectBackups,
  staysInBackups,
} from "./refusals.ts";

/** A membership that a new machine would not get. */
interface Lack {
  readonly name: string;
  /** Follows the name in a note. */
  readonly remark?: string;
  readonly obstacle: Obstacle;
  readonly isUnread?: true;
}

interface Successor {
  readonly node: CastleNode;
  readonly old: Predecessor;
  readonly replication: Obstacle | undefined;
}

/** @param renewed the IDs of all machines that the plan creates */
export function listLacks(
  access: JoinAccess,
  { node, old, replication }: Successor,
  renewed: readonly number[],
): readonly Lack[] {
  const isAdded = old.node.name !== node.name;
  const stays = !isAdded && staysInBackups(access, old);
  const explain = (one: Membership) =>
    explainRefusal(access, node, old, one) ?? (one.kind === "replication" ? replication : undefined);
  const isUnreplicated = old.memberships.some(
    (one) => one.kind === "replication" && explain(one) && !explain(one)?.isFinal,
  );
  const remark = ({ kind, fields }: Membership) => {
    if (kind === "pool") return " with any backup job that selects it";
    const isLast =
      kind === "backup" && !isAdded && splitList(fields["vmid"]).every((id) => renewed.includes(Number(id)));
    return isLast ? " (Proxmox deletes the whole job)" : "";
  };
  const refused = old.memberships.flatMap((one) => {
    const obstacle = explain(one) ?? (isUnreplicated && isOfFailover(one) ? NEEDS_REPLICAS : undefined);
    return obstacle === undefined || (stays && isOfBackup(one))
      ? []
      : { name: formatMembership(one), remark: remark(one), obstacle };
  });
  const unread = old.unread
    .filter(({ kinds }) => !(stays && kinds.includes("backup")))
    .map(({ title, reason }) => ({
      name: `any ${title}`,
      obstacle: { reason, isFinal: true },
      isUnread: true as const,
    }));
  return [...refused, ...listJobsOfOldHost(access, node, old), ...unread];
}

/** A job with `node` skips the machines on other hosts. Each host may have such a job of its own. */
function listJobsOfOldHost(
  { backups = [], pool }: JoinAccess,
  { host }: CastleNode,
  old: Predecessor,
): readonly Lack[] {
  const recorded = old.memberships.filter(({ kind }) => kind === "backup").map(({ fields }) => fields);
  const oldPool = old.memberships.find(({ kind }) => kind === "pool")?.name;
  const jobs = [...recorded, ...selectBackups(backups, old.node.vmid, pool ?? oldPool)];
  if (jobs.some((job) => job["node"] === host)) return [];
  const ids = new Set(jobs.filter((job) => job["node"] === old.host).map(({ id }) => id));
  const obstacle = { reason: `that job runs only on ${old.host}`, isFinal: true };
  return [...ids].map((id) => ({ name: `the backup job ${id}`, obstacle }));
}

/** Each completes "a new VM …". */
export function describeLacks(lacks: readonly Lack[]): readonly string[] {
  const names = new Map<string, readonly string[]>();
  for (const { name, remark = "", obstacle } of lacks.filter(({ isUnread }) => !isUnread))
    names.set(obstacle.reason, [...(names.get(obstacle.reason) ?? []), name + remark]);
  return [
    ...[...names].map(([reason, all]) => `would lack ${all.join(", ")}, because ${reason}`),
    ...lacks
      .filter(({ isUnread }) => isUnread)
      .map(
        ({ name, obstacle }) =>
          `may lack ${name.replace("any", "its")}, which castle cannot read, because ${obstacle.reason}`,
      ),
  ];
}

export function findIdleFirewall(node: CastleNode, { guest, memberships }: Predecessor): readonly string[] {
  if (guest !== undefined || node.adopted !== undefined || !lacksFirewallCards(memberships)) return [];
  return [
    "may have a firewall that filters nothing, because its record names no card for it; if so, turn on Firewall for the card in Proxmox",
  ];
}
