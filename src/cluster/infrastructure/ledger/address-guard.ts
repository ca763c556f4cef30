import { CastleError } from "../../../support/errors/castle-error.ts";
import { type Cluster, createClusterReader } from "../../../clients/kubernetes/cluster.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { NO_VM_ID } from "../../../spec/metal.ts";
import type { CastleRun } from "../castle-run.ts";
import { withClusterAccess } from "../cluster-access.ts";
import { NodeClients } from "../node-clients.ts";
import { PowerControl } from "../power-control.ts";
import { hasAddress, readMembers } from "../etcd/membership.ts";
import { readDiscoveryMembers } from "../discovery.ts";
import type { Lease, Ledger, QuarantinedLease } from "../../../formats/home/ledger.ts";
import {
  findChangedAddresses,
  findQuarantined,
  liftQuarantine,
  releaseLeases,
  changeLedger,
  readLedger,
  writeLedger,
} from "./ledger.ts";

/**
 * Checks whether the nodes may use their addresses; existing nodes keep theirs. The address of a removed control plane
 * becomes free, and leaves the ledger's quarantine, once etcd, discovery and Kubernetes no longer reference it.
 * @throws CastleError lifecycle/quarantined with the remaining references; lifecycle/address-changed
 */
export async function assertAddressesAvailable(run: CastleRun, nodes: readonly CastleNode[]): Promise<void> {
  const { home } = run;
  await assertAddressesUnchanged(run);
  const wanted = findQuarantined(await readLedger(home), nodes);
  if (wanted.length === 0) return;
  const references = await findAllStaleReferences(run, wanted);
  await changeLedger(home, (ledger) =>
    liftQuarantine(
      ledger,
      wanted.filter((lease) => references.get(lease)?.length === 0),
    ),
  );
  const blocked = [...references].filter(([, facts]) => facts.length > 0);
  if (blocked.length === 0) return;
  throw new CastleError("lifecycle/quarantined", {
    message: blocked
      .map(
        ([{ name, address }, facts]) =>
          `${address} belonged to ${name} and is in quarantine: ${facts.join("; ")}`,
      )
      .join("\n"),
    hint: "castle ghosts shows what is left; give the node another address in castle.yaml, or wait until these entries are gone",
    details: { quarantined: blocked.map(([{ name, address }, facts]) => ({ name, address, facts })) },
  });
}

/**
 * An existing machine cannot change its address in the spec alone. If a machine is gone, its node may get any address.
 * The ledger records this before a new machine exists, because that has the VM ID of the old one.
 */
async function assertAddressesUnchanged(run: CastleRun): Promise<void> {
  const { castle, home } = run;
  const before = await readLedger(home);
  if (findChangedAddresses(before, castle).length === 0) return;
  const ledger = releaseLeases(before, await findLeasesWithoutMachine(run, before));
  await writeLedger(home, ledger);
  const changed = findChangedAddresses(ledger, castle);
  if (changed.length === 0) return;
  throw new CastleError("lifecycle/address-changed", {
    message: changed
      .map(({ who, from, to }) => `${who} is at ${from}, but castle.yaml specifies ${to}`)
      .join("\n"),
    hint: changed.some(({ who }) => castle.nodes.some(({ name }) => name === who))
      ? "restore the addresses in castle.yaml: castle scale adds nodes without moving any, castle shift moves all nodes and the VIP"
      : "revert network.vip or network.endpoint, because the cluster's tokens contain this address; or keep it and run castle rebuild, which wipes the nodes and recreates the cluster from Git; castle shift moves all addresses",
    details: { changed },
  });
}

async function findLeasesWithoutMachine(run: CastleRun, { leases }: Ledger): Promise<readonly Lease[]> {
  const power = new PowerControl(run);
  const states = await Promise.all(
    leases.map(async (lease) => (lease.vmid === NO_VM_ID ? "unknown" : power.state(lease))),
  );
  return leases.filter((_, index) => states[index] === "missing");
}

/** The addresses in quarantine that are still referenced. */
export async function listQuarantinedAddresses(run: CastleRun): Promise<readonly string[]> {
  const { quarantine } = await readLedger(run.home);
  if (quarantine.length === 0) return [];
  const references = await findAllStaleReferences(run, quarantine);
  return quarantine.flatMap((lease) => (references.get(lease)?.length === 0 ? [] : [lease.address]));
}

async function findAllStaleReferences(
  run: CastleRun,
  leases: readonly QuarantinedLease[],
): Promise<ReadonlyMap<QuarantinedLease, readonly string[]>> {
  if ((await run.store.get("talosconfig")) === undefined) return new Map(leases.map((lease) => [lease, []]));
  return withClusterAccess(run, async ({ clients, api }) => {
    const context = { run, clients, cluster: api && createClusterReader(api) };
    return new Map(
      await Promise.all(
        leases.map(async (lease) => [lease, await findStaleReferences(context, lease)] as const),
      ),
    );
  });
}

interface QueryContext {
  readonly run: CastleRun;
  readonly clients: NodeClients;
  /** Undefined: there is no cluster. */
  readonly cluster: Cluster | undefined;
}

/**
 * Describes the remaining references to the address of a former node; none means that it is free. A source that does
 * not respond counts as having none: without a working etcd there can be no ghost either.
 */
export async function findStaleReferences(
  context: QueryContext,
  { name, address }: Lease,
): Promise<readonly string[]> {
  const { run, clients, cluster } = context;
  const [etcd, discovery, nodes] = await Promise.all([
    readMembers(run, clients),
    readDiscoveryMembers(run, clients, name),
    cluster?.nodes(run.signal).catch(ignoreFailure),
  ]);
  return [
    ...(etcd ?? [])
      .filter((member) => hasAddress(member, address))
      .map(
        (member) =>
          `etcd lists member ${member.id} (${member.name === "" ? "never started" : member.name}) at this address`,
      ),
    ...(discovery ?? [])
      .filter(({ spec }) => spec.addresses.includes(address))
      .map(({ spec }) => `discovery lists ${spec.hostname} at this address`),
    ...(nodes ?? [])
      .filter((node) => node.address === address)
      .map((node) => `Kubernetes lists Node ${node.name} at this address`),
  ];
}
