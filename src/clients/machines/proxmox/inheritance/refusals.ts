import { ignoreFailure } from "../../../../support/errors/failure.ts";
import type { CastleNode } from "../../../../spec/castle.ts";
import { isOlder } from "../../../../support/version.ts";
import type { Secret } from "../../../../support/secret.ts";
import { formatGrant, holdsAny } from "../privileges.ts";
import type { Permissions } from "../proxmox-responses.ts";
import { type Api, type Fields, readRows, splitList } from "./memberships.ts";
import type { Membership } from "../../../../formats/secrets/machine-records.ts";
import type { Predecessor } from "./records.ts";

/** What decides whether a new machine can get a membership. */
export interface JoinAccess {
  readonly permissions: Permissions;
  readonly version: string;
  /** The resource pool of new machines. */
  readonly pool: string | undefined;
  /** Undefined: unknown. */
  readonly roles: readonly Fields[] | undefined;
  readonly groups: readonly Fields[] | undefined;
  readonly backups: readonly Fields[] | undefined;
}

/** Why a machine cannot get a membership. */
export interface Obstacle {
  readonly reason: string;
  /** The membership is not meant for this machine, so it does not become pending. */
  readonly isFinal?: boolean;
  readonly privileges?: readonly (readonly [path: string, privilege: string])[];
  /** What to do besides granting those. */
  readonly remedy?: string;
}

/** The commands that grant what these obstacles need, in one sentence. */
export function adviseGrants(token: Secret, obstacles: readonly Obstacle[]): readonly string[] {
  const lines = obstacles
    .flatMap(({ privileges = [] }) => privileges)
    .flatMap(([path, privilege]) =>
      // A grant on a machine ends with it.
      path.startsWith("/vms/")
        ? `pveum role modify Castle --privs ${privilege} --append 1`
        : formatGrant(token, path, privilege),
    );
  return lines.length === 0 ? [] : [`run as root on a Proxmox host: ${[...new Set(lines)].join("; ")}`];
}

export async function readJoinAccess(api: Api, pool: string | undefined): Promise<JoinAccess> {
  const [permissions, version, roles, groups, backups] = await Promise.all([
    api.client.permissions(api.signal),
    api.client.version(api.signal),
    readRows(api, "access/roles").catch(ignoreFailure),
    readRows(api, "cluster/ha/groups").catch(ignoreFailure),
    readRows(api, "cluster/backup").catch(ignoreFailure),
  ]);
  return { permissions, version, pool, roles, groups, backups };
}

/** The settings of a backup job that only root may write. */
const ROOT_FIELDS = ["dumpdir", "tmpdir", "script"];

const exclude = (reason: string) => ({ reason, isFinal: true });

/** Why the node's new machine cannot get a membership of the old one; undefined: it can. */
export function explainRefusal(
  access: JoinAccess,
  node: CastleNode,
  old: Predecessor,
  membership: Membership,
): Obstacle | undefined {
  const { kind, fields } = membership;
  const isAdded = old.node.name !== node.name;
  if (kind === "pool" && access.pool !== undefined)
    return exclude(`hypervisor.proxmox.pool is ${access.pool}`);
  if (kind === "permission" && isAdded) return exclude("castle grants no access to an added machine");
  if (kind === "replication" && "remove_job" in fields) return exclude("Proxmox is removing that job");
  // Proxmox deletes a job with its last machine, and only root could create this one again.
  const isAlone = kind === "backup" && !isAdded && splitList(fields["vmid"]).length === 1;
  if ("dumpdir" in fields || (isAlone && ROOT_FIELDS.some((key) => key in fields)))
    return { reason: "only root may write that job" };
  if (isAdded && old.host !== node.host && !allowsHost(access, membership, node.host))
    return exclude(`Proxmox could move the machine away from ${node.host}`);
  return findMissingPrivileges(access, `/vms/${node.vmid}`, membership);
}

export function findMissingPrivileges(
  access: JoinAccess,
  own: string,
  membership: Membership,
): Obstacle | undefined {
  const { kind, fields } = membership;
  const holds = (path: string, privilege: string) =>
    [path, ...(path === own && access.pool !== undefined ? [`/pool/${access.pool}`] : [])].some((one) =>
      holdsAny(access.permissions, one, [privilege]),
    );
  // A token may hand out the privileges that it has.
  const granted = splitList(access.roles?.find(({ roleid }) => roleid === fields["roleid"])?.["privs"]);
  if (kind === "permission" && granted.length > 0 && granted.every((privilege) => holds(own, privilege)))
    return undefined;
  const missing = listNeeded(access, own, membership).filter(([path, privilege]) => !holds(path, privilege));
  if (missing.length === 0) return undefined;
  const names = missing.map(([path, privilege]) => `${privilege} on ${path}`);
  return { reason: `the API token lacks ${names.join(" and ")}`, privileges: missing };
}

function listNeeded(
  { version }: JoinAccess,
  own: string,
  { kind, name, fields }: Membership,
): readonly (readonly [string, string])[] {
  if (kind === "pool") return [[`/pool/${name}`, "Pool.Allocate"]];
  if (kind === "permission") return [[own, "Permissions.Modify"]];
  if (kind === "ha" || kind === "ha-rule")
    return [
      ["/", "Sys.Console"],
      ["/", "Sys.Audit"],
    ];
  if (kind === "replication")
    return [isOlder(version, "9.0") ? ["/storage", "Datastore.Allocate"] : [own, "VM.Replicate"]];
  if (kind !== "backup" && kind !== "exclusion") return [[own, "VM.Config.Network"]];
  return [
    ["/", "Sys.Modify"],
    ["/", "Sys.Audit"],
    [`/storage/${fields["storage"] ?? "local"}`, "Datastore.Allocate"],
  ];
}

/** Whether the HA manager would leave a member on this host. */
function allowsHost({ groups }: JoinAccess, { kind, fields }: Membership, host: string): boolean {
  if (kind === "ha" ? !("group" in fields) : kind !== "ha-rule") return true;
  if (fields["type"] === "resource-affinity") return fields["affinity"] === "negative";
  const { nodes } = kind === "ha" ? (groups?.find(({ group }) => group === fields["group"]) ?? {}) : fields;
  const priorities = new Map(
    splitList(nodes).map((one) => [one.split(":")[0], Number(one.split(":")[1] ?? 0)]),
  );
  return priorities.get(host) === Math.max(...priorities.values());
}

export const NEEDS_REPLICAS: Obstacle = {
  reason: "a failover without replication would start it from old data, or from none",
};

export function isOfFailover({ kind }: Membership): boolean {
  return kind === "ha" || kind === "ha-rule";
}

/** The backup jobs that select a machine, on whichever hosts they run. */
export function selectBackups(
  jobs: readonly Fields[],
  vmid: number,
  pool: string | undefined,
): readonly Fields[] {
  const isIn = (list?: string) => splitList(list).includes(String(vmid));
  return jobs.filter(
    (job) =>
      isIn(job["vmid"]) ||
      (job["all"] === "1" && !isIn(job["exclude"])) ||
      (pool !== undefined && job["pool"] === pool),
  );
}

export function isOfBackup({ kind }: Pick<Membership, "kind">): boolean {
  return kind === "backup" || kind === "exclusion";
}

/**
 * Whether castle deletes the machine without taking its ID out of backup jobs, because it could not put it back. Proxmox
 * refuses that for a machine with high availability or replication.
 */
export function staysInBackups(access: JoinAccess, old: Predecessor): boolean {
  const unread = old.unread.flatMap(({ kinds }) => kinds);
  const kinds = new Set([...unread, ...old.memberships.map(({ kind }) => kind)]);
  if (kinds.has("ha") || kinds.has("replication")) return false;
  return (
    unread.includes("backup") ||
    old.memberships
      .filter(isOfBackup)
      .some(
        (job) =>
          ROOT_FIELDS.some((key) => key in job.fields) ||
          explainRefusal(access, old.node, old, job) !== undefined,
      )
  );
}
