import { abortAfter } from "../../../support/abort-after.ts";
import { MAX_PROBED_ADDRESSES, ingressAddress, poolAddresses } from "../../../manifests/platform/pool.ts";
import { plain, secure } from "../../../manifests/platform/entry-points.ts";
import { TRAEFIK_NAMESPACE, TRAEFIK_SERVICE } from "../../../manifests/platform/traefik.ts";
import type { Castle } from "../../../spec/castle.ts";
import { API_PORT, controlPlanes } from "../../../spec/control-planes.ts";
import type { Examination, ExposedPort, LanExamination, NameAnswer } from "../examination.ts";
import type { ClusterObjects } from "../../../manifests/read/objects/cluster-objects.ts";
import { services } from "../../../manifests/read/objects/services.ts";
import type { Probes, LanAccess } from "./probes.ts";
import { errorText, probeTlsServer, requestPage, tryConnect } from "./http-probe.ts";
import { queryName } from "./name-query.ts";

const DNS_PORT = 53;
/** How often an address without a response is probed again. */
const PROBE_RETRIES = 2;

/** Each of these servers has its own certificate and expiry date. */
const TLS_PORTS = { "kube-apiserver": API_PORT, etcd: 2379, kubelet: 10_250 } as const;

/**
 * Probes the cluster's network in parallel.
 * @param until the deadline for all probes, including those that depend on earlier ones
 */
export async function examineLan(
  { castle, lan, onlyIngress, signal }: Pick<Probes, "castle" | "lan" | "onlyIngress" | "signal">,
  cluster: Promise<ClusterObjects | { readonly unreachable: string }>,
  until: AbortSignal,
): Promise<LanExamination> {
  const ingressPorts = listIngressPorts(castle);
  const otherPorts =
    onlyIngress === true ? Promise.resolve([]) : listLoadBalancerPorts(cluster, ingressPorts);
  const [arp, ingress, others, names] = await Promise.all([
    probeArp(lan, listCastleAddresses(castle, ingressPorts), { signal, until }),
    Promise.all(ingressPorts.map((port) => probePort(castle, lan, port, signal))),
    otherPorts.then(async (doors) => ({
      doors: await Promise.all(
        doors.map((port) => probePort(castle, lan, port, until).catch(ignoreLate({ signal, until }))),
      ),
      // Addresses from the user's own pools are not in castle.yaml.
      arp: await probeArp(lan, listForeignAddresses(castle, doors), { signal, until }),
    })),
    Promise.all((castle.sites ?? []).map(({ host }) => resolveHost(castle, lan, host, signal))),
  ]);
  const probed = others.doors.filter((port) => port !== undefined);
  return {
    ...arp,
    ...(lan.oneHolder === true ? { oneHolder: true } : {}),
    holders: arp.holders === undefined ? undefined : new Map([...arp.holders, ...(others.arp.holders ?? [])]),
    exposedPorts: [...ingress, ...probed],
    ...(probed.length === others.doors.length
      ? {}
      : { late: "timed out before all load balancers were probed" }),
    names,
  };
}

interface Limits {
  readonly signal: AbortSignal;
  readonly until: AbortSignal;
}

/** A `.catch` handler that treats a probe cut short by the deadline as unknown. */
function ignoreLate({ signal, until }: Limits): (error: unknown) => undefined {
  return (error) => {
    if (signal.aborted || !until.aborted) throw error;
    return undefined;
  };
}

/**
 * The certificates of the nodes' own servers, and the control planes whose API server accepts and does not answer: Talos
 * gives it no probe, so its pod stays ready.
 * @param timeout milliseconds
 */
export async function examineServers(
  { castle, lan, signal }: Pick<Probes, "castle" | "lan" | "signal">,
  timeout: number,
): Promise<Pick<Examination, "certificates" | "hangingApiServers">> {
  const planes = new Set(controlPlanes(castle).map(({ name }) => name));
  const answers = await Promise.all(
    castle.nodes.flatMap(({ name, address }) =>
      Object.entries(TLS_PORTS)
        .filter(([server]) => server === "kubelet" || planes.has(name))
        .map(async ([server, port]) => {
          const target = { address, port, object: `${server} on ${name}` };
          return { name, port, ...(await probeTlsServer(lan, target, { signal, timeout })) };
        }),
    ),
  );
  return {
    certificates: answers.flatMap(({ certificate }) => certificate ?? []),
    hangingApiServers: answers.flatMap(({ name, port, hangs }) =>
      port === API_PORT && hangs === true ? name : [],
    ),
  };
}

/**
 * Reports a failed probe as unknown. Retries addresses that should be in use, because load balancers reply from user
 * space and can be slow on a busy node.
 */
async function probeArp(
  lan: LanAccess,
  { addresses, held }: { readonly addresses: readonly string[]; readonly held: readonly string[] },
  { signal, until }: Limits,
): Promise<Pick<LanExamination, "holders" | "arpError">> {
  if (addresses.length === 0) return { holders: new Map() };
  try {
    const first = await lan.holders(addresses, abortAfter(until, lan.timeout));
    if (first === undefined) return { holders: undefined };
    const holders = new Map(first);
    for (let time = 0; time < PROBE_RETRIES; time += 1) {
      const unreachable = held.filter((address) => holders.get(address)?.length === 0);
      if (unreachable.length === 0) break;
      const found = await lan.holders(unreachable, abortAfter(until, lan.timeout));
      if (found === undefined) break;
      for (const [address, macs] of found) holders.set(address, macs);
    }
    return { holders };
  } catch (error) {
    if (signal.aborted) throw error;
    return { holders: undefined, arpError: `the ARP probe failed: ${errorText(error)}` };
  }
}

interface KnownPort extends Pick<ExposedPort, "service" | "address" | "port"> {
  /** Set if the port serves sites. */
  readonly pages?: "plain" | "secure";
}

/** The ingress address comes from castle.yaml, so it is probed even if the API is down. */
function listIngressPorts(castle: Castle): readonly KnownPort[] {
  const address =
    castle.gitops === undefined || castle.ingress === undefined ? undefined : ingressAddress(castle);
  if (address === undefined) return [];
  const service = `${TRAEFIK_NAMESPACE}/${TRAEFIK_SERVICE}`;
  if (castle.ingress?.tls === undefined) return [{ service, address, port: plain.port, pages: "plain" }];
  return [
    { service, address, port: plain.port },
    { service, address, port: secure.port, pages: "secure" },
  ];
}

async function listLoadBalancerPorts(
  cluster: Promise<ClusterObjects | { readonly unreachable: string }>,
  known: readonly KnownPort[],
): Promise<readonly KnownPort[]> {
  const objects = await cluster;
  if (objects.unreachable !== undefined) return [];
  return services(objects.objects).flatMap(({ manifest, addresses, ports }) =>
    addresses.flatMap((address) =>
      ports
        .filter(
          ({ protocol, port }) =>
            protocol === "TCP" && !known.some((one) => one.address === address && one.port === port),
        )
        .map(({ port }) => ({ service: `${manifest.namespace}/${manifest.name}`, address, port })),
    ),
  );
}

async function probePort(
  castle: Castle,
  lan: LanAccess,
  known: KnownPort,
  signal: AbortSignal,
): Promise<ExposedPort> {
  const { service, address, port, pages } = known;
  const refused = await tryConnect(lan, { address, port }, signal);
  const sites = refused === undefined && pages !== undefined ? (castle.sites ?? []) : [];
  const requests = sites.map(({ host }) =>
    requestPage(lan, { address, port, host, secure: pages === "secure" }, signal),
  );
  return { service, address, port, refused, pages: await Promise.all(requests) };
}

async function resolveHost(
  castle: Castle,
  lan: LanAccess,
  host: string,
  signal: AbortSignal,
): Promise<NameAnswer> {
  const server = castle.network.dns[0] ?? castle.network.gateway;
  try {
    const connection = await lan.dial(server, DNS_PORT, abortAfter(signal, lan.timeout));
    connection.setTimeout(lan.timeout, () => connection.destroy(new Error("timed out")));
    return { host, server, addresses: await queryName(connection, host), failed: undefined };
  } catch (error) {
    if (signal.aborted) throw error;
    return { host, server, addresses: [], failed: error instanceof Error ? error.message : String(error) };
  }
}

/** Every address that the spec assigns, and the pool's. */
function listCastleAddresses({ nodes, network, loadBalancer }: Castle, ports: readonly KnownPort[]) {
  const held = [
    ...nodes.map(({ address }) => address),
    ...(network.vip === undefined ? [] : [network.vip]),
    ...new Set(ports.map(({ address }) => address)),
  ];
  return { held, addresses: [...new Set([...held, ...poolAddresses(loadBalancer?.pool)])] };
}

function listForeignAddresses(castle: Castle, ports: readonly KnownPort[]) {
  const own = new Set(listCastleAddresses(castle, []).addresses);
  const addresses = [...new Set(ports.map(({ address }) => address))]
    .filter((address) => !own.has(address))
    .slice(0, MAX_PROBED_ADDRESSES);
  return { addresses, held: addresses };
}
