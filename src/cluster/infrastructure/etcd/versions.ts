import { type MembershipRun, readMemberStatus } from "./membership.ts";
import type { NodeClients } from "../node-clients.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import { getAt } from "../../../spec/config-tree.ts";
import { controlPlanes } from "../../../spec/control-planes.ts";
import { minorOf } from "../../../spec/versions.ts";
import { isOlder } from "../../../support/version.ts";
import { activeConfig } from "../../../clients/talos/active-config.ts";
import { splitDocuments } from "../../../clients/talos/config-text.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { CastleRun } from "../castle-run.ts";
import { withClusterAccess } from "../cluster-access.ts";
import { getVersion } from "../../../clients/talos/machine.ts";

export interface EtcdChange {
  /** The minor version of Talos that brings it. */
  readonly talos: number;
  /** Minor versions of etcd. */
  readonly older: string;
  readonly newer: string;
  /** What every member must run first, according to etcd's upgrade guide. */
  readonly minimum: string;
}

const ETCD_CHANGES: readonly EtcdChange[] = [
  { talos: 11, older: "3.5", newer: "3.6", minimum: "3.5.26" },
  { talos: 14, older: "3.6", newer: "3.7", minimum: "3.6.11" },
];

/** Undefined: both versions of Talos have the same minor version of etcd. */
export function findEtcdChange(older: string, newer: string): EtcdChange | undefined {
  return ETCD_CHANGES.find(({ talos }) => minorOf(older) < talos && talos <= minorOf(newer));
}

/** Whether the node's configuration names etcd's image, which then does not follow Talos. @throws CastleError talos/… */
export async function pinsEtcd(
  { signal }: MembershipRun,
  clients: NodeClients,
  node: CastleNode,
): Promise<boolean> {
  const config = await activeConfig(await clients.trusted(node), { signal });
  return splitDocuments(config ?? "").some((document) => Boolean(getAt(document, "cluster.etcd.image")));
}

interface MemberVersions {
  readonly node: CastleNode;
  readonly version: string;
  readonly storage: string;
}

/** The versions of etcd and its data on the control planes, and the names of those whose etcd does not respond. */
export async function readEtcdVersions(
  { castle, signal }: MembershipRun,
  clients: NodeClients,
): Promise<{ readonly members: readonly MemberVersions[]; readonly unreachable: readonly string[] }> {
  const found = await Promise.all(
    controlPlanes(castle).map(async (node) => ({
      node,
      status: await readMemberStatus(clients, node, signal),
    })),
  );
  return {
    members: found.flatMap(({ node, status }) =>
      status === undefined
        ? []
        : { node, version: status.version, storage: status.storageVersion ?? status.version },
    ),
    unreachable: found.flatMap(({ node, status }) => (status === undefined ? node.name : [])),
  };
}

/**
 * A new machine gets the Talos of castle.yaml, which an interrupted upgrade has not updated yet.
 * @throws CastleError lifecycle/upgrade-order if its etcd would be too old for the cluster's data
 */
export async function assertEtcdJoinable(run: CastleRun, created: readonly CastleNode[]): Promise<void> {
  const { castle, signal, store } = run;
  const plane = created.find(({ role }) => role === "controlplane");
  const nodes = controlPlanes(castle).filter(({ name }) => created.every((node) => node.name !== name));
  if (plane === undefined || nodes.length === 0 || (await store.get("talosconfig")) === undefined) return;
  await withClusterAccess(run, async ({ clients }) => {
    const [member] = (await readEtcdVersions({ signal, castle: { ...castle, nodes } }, clients)).members;
    if (member === undefined) return;
    const { talos } = await getVersion(await clients.trusted(member.node), { signal });
    const change = findEtcdChange(castle.talos.version, talos);
    if (
      change === undefined ||
      isOlder(member.storage, change.newer) ||
      (await pinsEtcd(run, clients, member.node))
    )
      return;
    throw new CastleError("lifecycle/upgrade-order", {
      message: `${plane.name} would get Talos ${castle.talos.version} from castle.yaml, whose etcd ${change.older} cannot join: the other control planes run Talos ${talos} with etcd ${change.newer}`,
      hint: `finish the upgrade with castle upgrade --talos ${talos}; or, if a node is down, set talos.version to ${talos} in castle.yaml and run the same command again`,
    });
  });
}
