import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import type { StepResult } from "../../support/journal/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { tryPoll } from "../../support/poll.ts";
import { clusterIdentity } from "../../clients/talos/cluster-identity.ts";
import { members } from "../../clients/talos/kinds.ts";
import { type Resource, listResources } from "../../clients/talos/resources.ts";
import { firstSuccess } from "../../support/errors/first-success.ts";
import {
  type DiscoveryTarget,
  forgetAffiliate,
  forgetAll,
  knownAffiliates,
} from "../../clients/talos/discovery.ts";
import type { CastleRun } from "./castle-run.ts";
import type { NodeClients } from "./node-clients.ts";

/** The Talos public service, used if neither the cluster nor its infrastructure names one. */
const DEFAULT_DISCOVERY_URL = "https://discovery.talos.dev/";

/** Milliseconds for one node to respond. */
const QUERY_TIMEOUT_MS = 3_000;

/** Removes a node from discovery after its machine was deleted. */
export function forgetInDiscovery(
  run: CastleRun,
  clients: NodeClients,
  node: Pick<CastleNode, "name" | "address">,
): Promise<StepResult> {
  return tryForget(run, async (target) => {
    const known = await readDiscoveryMembers(run, clients, node.name);
    if (known === undefined) {
      throw new CastleError("talos/unreachable", { message: "No other node reports the discovery members" });
    }
    const own = known.filter(
      ({ spec }) => spec.hostname === node.name || spec.addresses.includes(node.address),
    );
    await Promise.all(own.map(({ spec }) => forgetAffiliate(target, spec.nodeId)));
    return own.length === 0 ? "not listed in discovery" : "removed from discovery";
  });
}

/**
 * Removes the whole cluster from discovery when its nodes are empty or gone. New nodes with the same secrets would
 * otherwise look for etcd at the old addresses, for half a minute each.
 */
export function forgetCastle(run: CastleRun): Promise<StepResult> {
  return tryForget(run, async (target) => {
    const known = await forgetAll(target);
    return known === 0 ? "no nodes listed" : `${known} nodes`;
  });
}

/**
 * Configures a node and waits until discovery lists one more than before, which is this node if no other is new. Best
 * effort: if discovery does not respond, there is no wait.
 * @param timeout milliseconds
 */
export async function waitUntilDiscovered<T>(
  run: CastleRun,
  timeout: number,
  configure: () => Promise<T>,
): Promise<T> {
  const target = await discoveryPlace(run);
  const known = async () => (target === undefined ? undefined : knownAffiliates(target).catch(ignoreFailure));
  const before = new Set(await known());
  const result = await configure();
  const hasArrived = async () => {
    const now = await known();
    return now === undefined || now.some((id) => !before.has(id)) ? true : undefined;
  };
  await tryPoll(hasArrived, { interval: 50, timeout, signal: run.signal });
  return result;
}

/** Best effort: discovery entries expire after 30 minutes, so an error is only part of the result. */
async function tryForget(
  run: CastleRun,
  forget: (target: DiscoveryTarget) => Promise<string>,
): Promise<StepResult> {
  const target = await discoveryPlace(run);
  if (target === undefined) return { detail: "discovery is disabled" };
  try {
    return { detail: await forget(target) };
  } catch (error) {
    if (!(error instanceof CastleError)) throw error;
    return { detail: `${error.message}; the entries expire within 30 minutes`, incomplete: true };
  }
}

async function discoveryPlace({
  castle,
  infrastructure,
  store,
}: CastleRun): Promise<DiscoveryTarget | undefined> {
  const named = castle.talos.discovery ?? infrastructure.nodes.discovery ?? DEFAULT_DISCOVERY_URL;
  const bundle = await store.get("talos-secrets");
  if (named === "off" || bundle === undefined) return undefined;
  const { hostname, port, protocol } = new URL(named);
  const secure = protocol === "https:";
  return {
    endpoint: await infrastructure.reach(hostname, port === "" ? (secure ? 443 : 80) : Number(port)),
    serverName: secure ? hostname : undefined,
    cluster: clusterIdentity(bundle).id,
  };
}

type KnownMember = Resource<{ nodeId: string; hostname: string; addresses: string[] }>;

/** The members that discovery reports to the first node that responds. The node itself is not asked. */
export async function readDiscoveryMembers(
  { castle, signal }: Pick<CastleRun, "castle" | "signal">,
  clients: NodeClients,
  except: string,
): Promise<readonly KnownMember[] | undefined> {
  const others = castle.nodes.filter(({ name }) => name !== except);
  const asked = others.map(async (node) =>
    listResources(await clients.trusted(node), members, { signal, deadline: QUERY_TIMEOUT_MS }),
  );
  return firstSuccess(asked);
}
