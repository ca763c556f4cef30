import { mkdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { Report } from "../../support/journal/step.ts";
import { exists } from "../../support/exists.ts";
import type { LabDescriptor } from "../descriptor.ts";
import { lanNamespace } from "../namespaces.ts";
import { parseUpstreamRules } from "../uplink/rules.ts";
import { serveUplink, type UplinkOptions } from "../uplink/uplink.ts";
import type { AgentOptions } from "./agent.ts";
import { isAccepting, probeLan } from "./dial.ts";
import { type Hosts, addHosts, prepareDnsProgram, writeHosts, zoneFile } from "./dns.ts";
import { NAME_UPDATES_PORT } from "./zone.ts";
import { Forwards } from "./forwards.ts";
import { ensureKernelFeatures } from "./kernel.ts";
import { ensureLanNamespace, removeLanNamespace } from "./namespace.ts";
import type { Neighbor } from "./neighbor.ts";
import { OnDemandServices, type ServiceEndpoints, type RequestedServices } from "./on-demand.ts";
import { Processes, endRecordedProcesses } from "./processes.ts";
import { registryStorage, type SeedImage, seedRegistry, settleAll } from "./registry-seed.ts";
import { prepareRegistryProgram } from "./registry.ts";
import { Relays } from "./relays.ts";
import type { ProcessState, Program } from "./supervised-process.ts";
import { SiteProxy } from "./site-proxy.ts";
import { raiseSysctls, restoreSysctls } from "./sysctls.ts";

/** The name and paths of a lab's LAN, which are enough to remove it without opening it. */
export interface LanLocation {
  readonly lab: string;
  /** Folder for what must survive a restart of the machine: images, names, ports. */
  readonly state: string;
  /** This LAN's folder for pid files, sockets and configs, which is removed with it. At most 90 bytes long. */
  readonly run: string;
  /** Folder shared by all labs of the machine, for instance /run/castle. */
  readonly shared: string;
}

export interface LanOptions extends LanLocation {
  readonly cidr: string;
  readonly gateway: string;
  readonly bridges: readonly [string, ...string[]];
  /** Paths of the binaries. */
  readonly programs: { readonly registry: string; readonly dns: string };
  /** Command that calls `runAgent` with the JSON that is added as its last argument. */
  readonly agent: readonly [string, ...string[]];
  /** Undefined: the LAN has only its own images and names. */
  readonly uplink?: UplinkOptions | undefined;
  readonly report?: Report;
}

const REGISTRY_PORT = 5000;
/** With an uplink the agent takes the usual port, and the registry this one. */
const ROUTED_REGISTRY_PORT = 4999;
const DISCOVERY_PORT = 3000;
const DNS_PORT = 53;
const NTP_PORT = 123;
/** The kernel's limit for the path of a unix socket. */
const MAX_SOCKET_PATH_BYTES = 107;

/** A lab's LAN and its services: registry, DNS, discovery, and access from the host. */
export class Lan {
  readonly forwards: Forwards;
  readonly relays: Relays;
  readonly #options: LanOptions;
  readonly #processes: Processes;
  readonly #onDemand: OnDemandServices;
  readonly #closed = new AbortController();
  /** Where a browser on this machine finds the cluster's sites. */
  readonly siteProxy: SiteProxy;

  private constructor(options: LanOptions, processes: Processes, forwards: Forwards) {
    this.#options = options;
    this.#processes = processes;
    this.forwards = forwards;
    this.relays = new Relays(options, this.#closed.signal);
    const { namespace, socket } = endpointsOf(options);
    const { gateway: host, state } = options;
    this.#onDemand = new OnDemandServices({ ...options, host, namespace, socket, processes, forwards });
    this.siteProxy = new SiteProxy({
      socket,
      file: join(state, "site-door.json"),
      roots: () => this.#onDemand.endpoints.acme?.roots,
    });
  }

  get endpoints(): LabDescriptor["lan"] {
    return { ...endpointsOf(this.#options), ...this.#onDemand.endpoints };
  }

  /**
   * Creates the LAN or completes a partly created one. Connected machines are not affected.
   * @throws CastleError lan/name-invalid, lan/kernel-feature-missing, lan/service-failed, command/failed …
   */
  static async open(options: LanOptions): Promise<Lan> {
    const { socket } = endpointsOf(options);
    if (Buffer.byteLength(socket) > MAX_SOCKET_PATH_BYTES) {
      throw new CastleError("lan/name-invalid", {
        message: `${socket} is too long for a Unix socket: the limit is ${MAX_SOCKET_PATH_BYTES} bytes`,
        hint: "choose a shorter name for the lab, or a shorter folder",
      });
    }
    await Promise.all(
      [options.run, options.state].map((folder) => mkdir(folder, { recursive: true, mode: 0o700 })),
    );
    const processes = new Processes({
      run: options.run,
      logs: join(options.state, "logs"),
      report: options.report,
    });
    try {
      // Report missing kernel features first, because they cause the other failures.
      await settleAll([ensureKernelFeatures(), startServices(options, processes)]);
      const file = join(options.state, "forwards.json");
      const forwards = await Forwards.open({ socket, file, report: options.report });
      const lan = new Lan(options, processes, forwards);
      await lan.#onDemand.resume();
      await lan.siteProxy.resume();
      if (options.uplink !== undefined)
        await serveUplink(options.uplink, uplinkSockets(options), lan.#closed.signal);
      await lan.relays.resume();
      return lan;
    } catch (error) {
      await processes.stop();
      throw error;
    }
  }

  /** Probes by ARP whether the address is in use. @throws CastleError lan/agent-unreachable */
  probe(address: string): Promise<Neighbor> {
    return probeLan(this.endpoints.socket, address);
  }

  /**
   * Replaces all DNS names except those of the LAN's own services.
   * @throws CastleError lan/name-invalid
   */
  async setHosts(hosts: Hosts): Promise<void> {
    await writeHosts(hostsFile(this.#options), { ...hosts, ...ownHosts(this.#options) });
  }

  /** Starts Git and ACME on demand. @throws CastleError lan/service-failed, command/failed … */
  ensureServices(wanted: RequestedServices): Promise<ServiceEndpoints> {
    return this.#onDemand.ensure(wanted);
  }

  /** Puts images into the registry. @throws CastleError lan/image-broken */
  async seed(images: readonly SeedImage[]): Promise<void> {
    await seedRegistry(registryStorage(this.#options), images);
  }

  /** The status of each LAN service, by name. */
  services(): Readonly<Record<string, ProcessState>> {
    return Object.fromEntries(this.#processes.list().map(({ name, state }) => [name, state]));
  }

  /** Stops the daemon's services. The namespace and its machines remain until `removeLan`. */
  async close(): Promise<void> {
    this.#closed.abort();
    await Promise.all([this.forwards.close(), this.siteProxy.close()]);
    await this.#processes.stop();
  }
}

/**
 * Removes a closed or abandoned LAN's processes, namespace and run folder, and restores kernel settings. Keeps the
 * state folder. Idempotent.
 */
export async function removeLan(location: LanLocation): Promise<void> {
  await endRecordedProcesses(location.run);
  await removeLanNamespace(location.lab);
  await restoreSysctls(location);
  await removeAtOnce(location.run);
}

/** Renames the folder first, because a restarting service may write its pid file there during the removal. */
async function removeAtOnce(folder: string): Promise<void> {
  const removed = `${folder}.removed`;
  await rm(removed, { recursive: true, force: true });
  if (await exists(folder)) await rename(folder, removed);
  await rm(removed, { recursive: true, force: true });
}

function endpointsOf({ lab, gateway, run }: LanOptions): LabDescriptor["lan"] {
  return {
    namespace: lanNamespace(lab),
    registry: `http://${gateway}:${REGISTRY_PORT}`,
    discovery: `http://${gateway}:${DISCOVERY_PORT}`,
    dns: gateway,
    socket: join(run, "agent.sock"),
  };
}

function uplinkSockets({ run }: LanLocation) {
  return { images: join(run, "image.sock"), tunnels: join(run, "dial.sock") };
}

function buildAgentOptions(options: LanOptions): AgentOptions {
  const { gateway: host, uplink } = options;
  const { images: mirror, tunnels } = uplinkSockets(options);
  return {
    socket: endpointsOf(options).socket,
    discovery: { host, port: DISCOVERY_PORT },
    time: { host, port: NTP_PORT },
    names: { host, port: NAME_UPDATES_PORT, zone: zoneFile(hostsFile(options)) },
    registry: uplink && { host, port: REGISTRY_PORT, registryPort: ROUTED_REGISTRY_PORT, mirror },
    tunnels: uplink?.internet === true ? tunnels : undefined,
  };
}

function hostsFile({ state }: LanLocation): string {
  return join(state, "hosts");
}

/** The names of what the LAN itself serves. */
function ownHosts({ gateway }: LanOptions): Hosts {
  return Object.fromEntries(
    ["acme.lan", "git.lan", "ns.lan", "registry.lan"].map((name) => [name, [gateway]]),
  );
}

async function startServices(options: LanOptions, processes: Processes): Promise<void> {
  const namespace = await ensureLanNamespace(options);
  await raiseSysctls(options);
  const { gateway: host, run, uplink } = options;
  const agentOptions = buildAgentOptions(options);
  const registryPort = agentOptions.registry?.registryPort ?? REGISTRY_PORT;
  const { socket } = endpointsOf(options);
  await addHosts(hostsFile(options), ownHosts(options));
  const [registry, dns] = await Promise.all([
    prepareRegistryProgram({
      program: options.programs.registry,
      host,
      port: registryPort,
      storage: registryStorage(options),
      run,
    }),
    prepareDnsProgram({
      program: options.programs.dns,
      host,
      port: DNS_PORT,
      hosts: hostsFile(options),
      upstreams:
        uplink?.internet === true ? parseUpstreamRules(uplink.upstreams).map((rule) => rule.host) : undefined,
      run,
    }),
  ]);
  const agent: Program = { name: "agent", command: [...options.agent, JSON.stringify(agentOptions)] };
  const programs: [Program, number][] = [
    [agent, DISCOVERY_PORT],
    [registry, registryPort],
    [dns, DNS_PORT],
  ];
  const started = await Promise.all(
    programs.map(async ([program, port]) => ({
      supervised: await processes.start({ ...program, namespace }),
      port,
    })),
  );
  await Promise.all(
    started.map(({ supervised, port }) => supervised.ready(() => isAccepting(socket, host, port))),
  );
}
