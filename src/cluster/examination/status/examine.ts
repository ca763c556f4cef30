import { type Examination, runningVersions } from "../examination.ts";
import { selectObjects } from "../../../manifests/read/objects/live-objects.ts";
import type { PowerStates } from "../powered-off.ts";
import { Nodes } from "../../../clients/kubernetes/model/core.ts";
import { homeOf } from "../../../formats/home/paths.ts";
import type { Infrastructure } from "../../infrastructure/infrastructure.ts";
import { localKubeconfig } from "../../infrastructure/client-config.ts";
import { readMaintenance } from "../../infrastructure/maintenance.ts";
import { NodeClients } from "../../infrastructure/node-clients.ts";
import { readPowers } from "../../infrastructure/power-control.ts";
import { askProviders, type MachineSources } from "../../infrastructure/providers.ts";
import { locateNodes } from "../../infrastructure/zones.ts";
import type { StatusSources } from "./status.ts";
import { examineCastle as examine } from "../examine-castle.ts";
import type { Maintenance } from "../../../spec/maintenance.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { abortAfter } from "../../../support/abort-after.ts";
import { readCredentials } from "../../../clients/talos/talosconfig.ts";
import { examineData } from "./examine-data.ts";
import type { CastleContext } from "../../context/context.ts";
import { requireInfrastructure } from "../../hypervisor/infrastructure.ts";
import { openSecretStore } from "../../secrets/secret-store.ts";
import { warnOfUntested } from "../../config/untested-warning.ts";

const POWER_TIMEOUT_MS = 1_000;
const HOSTS_TIMEOUT_MS = 5_000;

/** Opens what is needed to read a cluster's state: the running infrastructure and the stored credentials. */
export async function openStatusSources(context: CastleContext): Promise<StatusSources> {
  const { castle, now, signal } = context;
  const infrastructure = await requireInfrastructure(context);
  const store = openSecretStore(context);
  const [talosconfig, kubeconfig] = await Promise.all([store.get("talosconfig"), store.get("kubeconfig")]);
  return {
    castle,
    infrastructure,
    credentials: talosconfig === undefined ? undefined : readCredentials(talosconfig),
    kubeconfig: kubeconfig === undefined ? undefined : await localKubeconfig({ infrastructure }, kubeconfig),
    now: now(),
    signal,
  };
}

interface ExaminationOptions {
  /** Include what only a diagnosis needs. */
  readonly thorough: boolean;
  /** Sources that are being opened already. */
  readonly sources?: Promise<StatusSources>;
}

/**
 * Examines a cluster and its backups.
 * @throws CastleError if the cluster does not exist or its lab is not running
 */
export async function examineCastle(
  context: CastleContext,
  { thorough, sources = openStatusSources(context) }: ExaminationOptions,
): Promise<Examination> {
  const { castle, infrastructure, credentials, kubeconfig, signal } = await sources;
  const clients = credentials === undefined ? undefined : new NodeClients({ infrastructure }, credentials);
  const store = openSecretStore(context);
  const home = homeOf(context.folder, castle.name);
  const { env: environment, now } = context;
  try {
    const [examination, data, hosts, machineProblems] = await Promise.all([
      examine(
        { castle, infrastructure, home, store, clients, kubeconfig, environment, now, signal },
        thorough,
      ),
      examineData(context, { castle, kubeconfig, thorough, signal }),
      askHypervisor({ castle, infrastructure, signal }, locateNodes),
      askHypervisor({ castle, infrastructure, signal }, (limited) =>
        askProviders({ ...limited, store }, ({ manager }, own) => manager?.findProblems(own)).catch(
          ignoreFailure,
        ),
      ),
    ]);
    const running = runningVersions(examination);
    warnOfUntested(
      context,
      ...running.Talos.map((talos) => ({ talos })),
      ...running.Kubernetes.map((kubernetes) => ({ kubernetes })),
    );
    const [powers, maintenance] = await Promise.all([
      readPowerStates(examination, infrastructure, signal),
      examineMaintenance(examination, infrastructure, signal),
    ]);
    return { ...examination, ...data, hosts, machineProblems, powers, maintenance };
  } finally {
    clients?.close();
  }
}

async function askHypervisor<T>(
  sources: MachineSources,
  ask: (limited: MachineSources) => Promise<T | undefined>,
): Promise<T | "unknown"> {
  const signal = abortAfter(sources.signal, HOSTS_TIMEOUT_MS);
  try {
    return (await ask({ ...sources, signal })) ?? "unknown";
  } catch (error) {
    if (sources.signal.aborted || !signal.aborted) throw error;
    return "unknown";
  }
}

/** Only if a node is off or cordoned. The Nodes answer if the hypervisor does not. */
async function examineMaintenance(
  { castle, nodes, cluster, objects }: Examination,
  infrastructure: Infrastructure,
  signal: AbortSignal,
): Promise<Maintenance | undefined> {
  const isCordoned =
    cluster.unreachable === undefined && cluster.nodes.some(({ unschedulable }) => unschedulable);
  if (!isCordoned && nodes.every(({ unreachable }) => unreachable === undefined)) return undefined;
  const registered = objects.unreachable === undefined ? selectObjects(objects.objects, Nodes) : undefined;
  return readMaintenance(
    { castle, infrastructure, signal },
    () => Promise.resolve(registered),
    POWER_TIMEOUT_MS,
  );
}

/** Queries the hypervisor about the nodes that did not respond. Best effort: it may be down too. */
export async function readPowerStates(
  { nodes }: Examination,
  infrastructure: Pick<Infrastructure, "provider">,
  signal: AbortSignal,
): Promise<PowerStates | undefined> {
  const unreachable = nodes.flatMap((one) => (one.unreachable === undefined ? [] : [one.node]));
  if (unreachable.length === 0) return undefined;
  const timeout = AbortSignal.timeout(POWER_TIMEOUT_MS);
  return readPowers({ infrastructure, signal: AbortSignal.any([signal, timeout]) }, unreachable).catch(
    (error: unknown) => {
      if (!timeout.aborted) throw error;
      return undefined;
    },
  );
}
