import type { PlatformRun } from "../platform/platform-run.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { machineAddress } from "../../clients/machines/address.ts";
import { EMPTY_PLAN, listResources, type ResourceChange } from "../../clients/machines/plan.ts";
import type { MachinePlan } from "../../clients/machines/provider.ts";
import { planNewMachines } from "../../clients/machines/providers.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import { Secret } from "../../support/secret.ts";
import { activeConfig } from "../../clients/talos/active-config.ts";
import { readComponentImages, versionOfImage } from "../../clients/talos/component-images.ts";
import { renderConfigs } from "../../clients/talos/config.ts";
import { queryOwnershipWithRetry, queryOwnership } from "../../clients/talos/node-ownership.ts";
import { readCredentials } from "../../clients/talos/talosconfig.ts";
import type { ScheduleChange } from "../backup/schedule/status.ts";
import { queryRunningCluster } from "../infrastructure/cluster-access.ts";
import { explainUnlisted, findUnlistedMachines } from "../infrastructure/ledger/unlisted-machines.ts";
import { planMachineChange, planMachines } from "../infrastructure/machines.ts";
import { explainMaintenance, findMaintenance } from "../infrastructure/maintenance.ts";
import { NodeClients, prepareOwnershipQuery } from "../infrastructure/node-clients.ts";
import { resolveZones } from "../infrastructure/zones.ts";
import { planNewPlatform, planPlatform } from "../platform/gitops/plan.ts";
import { listRestartedComponents } from "../node/config-diff.ts";
import { getNodeConfig } from "../node/identity.ts";
import { planLabelsAndTaints } from "./labels-and-taints.ts";
import { planNodeChange } from "../node/node-change.ts";
import { planSchedule } from "./plan-schedule.ts";
import { describeEntries, planBootstrapList } from "../platform/pod-network/bootstrap-list.ts";
import { findCniChange } from "../platform/pod-network/guard.ts";
import { describeNetworkPlan, planBootstrap } from "../platform/pod-network/plan.ts";
import { readRunningConfigs } from "../node/preconditions.ts";
import type { NodePlan } from "./documents.ts";
import type { PlatformPlan } from "../platform/gitops/documents.ts";
import { planMigrations } from "./migrations.ts";

/** Milliseconds for which an unresponsive node is queried again before its state counts as unknown. */
const UNREACHABLE_TIMEOUT_MS = 6_000;

/** Whether the guest agent device can be removed is known only for a node that responds. */
type ExaminedNode = NodePlan & { readonly machine?: ResourceChange | undefined };

export interface CastlePlan extends MachinePlan {
  /** Empty if the spec no longer lists a node that exists. */
  readonly nodes: readonly NodePlan[];
  /** What would be installed, as text. */
  readonly podNetwork?: readonly string[];
  /** What would be applied from the list `bootstrap`, as text. */
  readonly bootstrap?: readonly string[];
  readonly backupSchedule?: ScheduleChange | undefined;
  /** What an earlier release has left to change, as text. It does not count as a difference from the spec. */
  readonly migrations?: readonly string[] | undefined;
  /** With gitops. */
  readonly platform?: PlatformPlan;
}

/** The changes that `up` would make. Queries the hypervisor and the nodes, and changes neither. */
export async function planCastle(run: PlatformRun): Promise<CastlePlan> {
  const maintenance = await findMaintenance(run);
  if (maintenance.size > 0) {
    const { message, hint } = explainMaintenance(maintenance, "up");
    return {
      machines: { ...EMPTY_PLAN, refusal: `${message}; ${hint}`, clean: false },
      faults: [],
      nodes: [],
    };
  }
  const [plan, platform, backupSchedule] = await Promise.all([
    planMachinesAndNodes(run),
    run.platform === undefined ? undefined : planPlatform(run, run.platform),
    planSchedule(run),
  ]);
  const [network, bootstrap, migrations] = await Promise.all([
    planPodNetwork(run, plan),
    planList(run, plan),
    findMigrations(run, plan),
  ]);
  return { ...plan, ...network, bootstrap, ...(platform && { platform }), backupSchedule, migrations };
}

async function findMigrations(
  run: PlatformRun,
  { nodes }: CastlePlan,
): Promise<readonly string[] | undefined> {
  if (!nodes.some(({ change }) => change === "none" || change === "reconfigure")) return undefined;
  return queryRunningCluster(run, (api, signal) => planMigrations({ ...run, api, signal }));
}

async function planList(run: PlatformRun, { nodes }: CastlePlan): Promise<readonly string[]> {
  const { bootstrap } = run.castle;
  if (bootstrap === undefined || nodes.length === 0) return [];
  if (nodes.every(({ change }) => change === "configure")) return describeEntries(bootstrap);
  const plan = await queryRunningCluster(run, (api, signal) => planBootstrapList({ ...run, signal }, api));
  return describeEntries(plan?.due ?? []);
}

async function planPodNetwork(run: PlatformRun, { nodes, faults }: CastlePlan): Promise<Partial<CastlePlan>> {
  const { castle } = run;
  if (nodes.length === 0) return {};
  const podNetwork = describeNetworkPlan(castle);
  if (nodes.every(({ change }) => change === "configure")) return { podNetwork };
  if (nodes.some(({ change }) => change === "reconfigure")) {
    const refusal = findCniChange(castle, await readRunningConfigs(run));
    if (refusal !== undefined) return { faults: [...faults, refusal] };
  }
  if (podNetwork.length === 0) return {};
  const due = await queryRunningCluster(run, (api, signal) => planBootstrap({ ...run, signal }, api));
  return due === undefined ? {} : { podNetwork: describeNetworkPlan(castle, due) };
}

async function planMachinesAndNodes(run: PlatformRun): Promise<CastlePlan> {
  const { castle } = run;
  const unlisted = (await findUnlistedMachines(run).catch(ignoreFailure)) ?? [];
  // Any further comparison could mistake one node for another.
  if (unlisted.length > 0) {
    const { message, hint } = explainUnlisted(castle, unlisted);
    const destroys = listResources(unlisted.map(({ name }) => machineAddress(name)));
    const refusal = `${message}; ${hint}`;
    return { machines: { ...EMPTY_PLAN, destroys, refusal, clean: false }, faults: [], nodes: [] };
  }
  const { machines, faults } = await planMachines(run);
  const created = new Set([...machines.creates, ...machines.replaces].map(({ address }) => address));
  const isNew = (node: CastleNode) => created.has(machineAddress(node.name));
  if (castle.nodes.every(isNew)) return { machines, faults, nodes: castle.nodes.map(planConfigure) };
  const existing = castle.nodes.filter((node) => !isNew(node));
  const [nodes, updates] = await Promise.all([
    resolveZones(run).then((located) => planNodes(located, isNew)),
    queryRunningCluster(run, (api, until) => planLabelsAndTaints(api, existing, until)),
  ]);
  const examined = nodes.flatMap(({ machine }) => machine ?? []);
  const others = machines.updates.filter(
    ({ address, restarts }) => !restarts || !examined.some((change) => change.address === address),
  );
  return {
    machines: {
      ...machines,
      updates: [...others, ...examined],
      clean: machines.clean && examined.length === 0,
    },
    faults,
    nodes: nodes.map(({ machine: _machine, ...node }) => {
      const labelsAndTaints = updates?.find(({ name }) => name === node.name)?.changes ?? [];
      return labelsAndTaints.length === 0 ? node : { ...node, labelsAndTaints };
    }),
  };
}

/** The plan for a cluster without infrastructure: everything is created but the data disks that a lab has kept. */
export function planNewCastle(castle: Castle, disks: readonly { readonly node: string }[] = []): CastlePlan {
  return {
    machines: planNewMachines(castle, disks),
    faults: [],
    nodes: castle.nodes.map(planConfigure),
    podNetwork: describeNetworkPlan(castle),
    bootstrap: describeEntries(castle.bootstrap ?? []),
    backupSchedule: castle.backup.schedule === undefined ? undefined : "install",
    ...(castle.gitops === undefined ? {} : { platform: planNewPlatform(castle) }),
  };
}

/** Whether `up` would change something, or could not bring the cluster to its spec. */
export function hasChanges({
  machines,
  nodes,
  platform,
  backupSchedule,
  podNetwork = [],
  bootstrap = [],
}: CastlePlan): boolean {
  if (podNetwork.length + bootstrap.length > 0 || backupSchedule !== undefined) return true;
  if (platform !== undefined && platform.changes.length + platform.edits.length > 0) return true;
  return (
    !machines.clean ||
    nodes.some(
      ({ change, talos, kubernetes, labelsAndTaints }) =>
        change !== "none" || (talos ?? kubernetes ?? labelsAndTaints) !== undefined,
    )
  );
}

function planConfigure({ name }: CastleNode): NodePlan {
  return { name, change: "configure", differences: [] };
}

/** @param timeout milliseconds for which a node that does not respond is queried again */
export async function planNodes(
  run: PlatformRun,
  isNew: (node: CastleNode) => boolean,
  timeout = UNREACHABLE_TIMEOUT_MS,
): Promise<readonly ExaminedNode[]> {
  const { castle, infrastructure, home, programs, signal, store } = run;
  const [bundle, diskKey] = await Promise.all([store.get("talos-secrets"), store.get("disk-key")]);
  if (bundle === undefined) {
    const reason = `the secrets it was created with are not in ${store.description}`;
    return castle.nodes.map((node) =>
      isNew(node) || node.metal !== undefined
        ? planConfigure(node)
        : { name: node.name, change: "foreign", differences: [], reason },
    );
  }
  const tool = { path: programs.talosctl, folder: home.talos, signal };
  // A missing key leads to the same differences, whatever its value will be.
  const secrets = { bundle, diskKey: diskKey ?? new Secret("made by castle up") };
  const configs = await renderConfigs(tool, castle, infrastructure.nodes, secrets);
  const clients = new NodeClients(run, readCredentials(configs.talosconfig));
  try {
    return await Promise.all(
      castle.nodes.map(async (node) =>
        isNew(node)
          ? planConfigure(node)
          : planNode(run, clients, node, { wanted: getNodeConfig({ configs }, node), timeout }),
      ),
    );
  } finally {
    clients.close();
  }
}

async function planNode(
  run: PlatformRun,
  clients: NodeClients,
  node: CastleNode,
  { wanted, timeout }: { readonly wanted: Secret; readonly timeout: number },
): Promise<ExaminedNode> {
  const { castle, signal } = run;
  const { name } = node;
  const query = await prepareOwnershipQuery(clients, node, signal);
  const found = await (timeout === 0 ? queryOwnership(query) : queryOwnershipWithRetry(query, timeout));
  switch (found.kind) {
    case "new": {
      // Whether it runs the guest agent is not known yet, so that device is left out.
      const machine = await planMachineChange(run, node);
      return { ...planConfigure(node), ...(machine && { machine }) };
    }
    case "stranger":
      return { name, change: "foreign", differences: [], reason: "it was configured with different secrets" };
    case "silent":
      return { name, change: "unknown", differences: [], reason: found.reason };
    case "ours": {
      const client = await clients.trusted(node);
      const [active, change] = await Promise.all([
        activeConfig(client, { signal }),
        planNodeChange(run, clients, node, { config: wanted }),
      ]);
      const { machine, differences, restarts, deferred } = change;
      const values = differences.map(({ path, from, to }) => ({ name: path, from, to }));
      const paths = differences.map(({ path }) => path);
      const restartedComponents = restarts || deferred ? [] : listRestartedComponents(paths, node.role);
      const talos = { running: change.talos, wanted: castle.talos.version };
      const kubernetes = { running: kubeletVersion(active ?? ""), wanted: kubeletVersion(wanted.reveal()) };
      return {
        name,
        change: differences.length === 0 ? "none" : "reconfigure",
        differences: paths,
        machine,
        ...(values.length === 0 ? {} : { values, restarts }),
        ...(restartedComponents.length === 0 ? {} : { restartedComponents }),
        ...(deferred === undefined ? {} : { deferred }),
        ...(talos.running === talos.wanted ? {} : { talos }),
        ...(kubernetes.running === kubernetes.wanted ? {} : { kubernetes }),
      };
    }
    default:
      return found satisfies never;
  }
}

function kubeletVersion(config: string): string {
  return versionOfImage(readComponentImages(config).kubelet ?? "") ?? "another version";
}
