import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { listPhysical } from "../../spec/metal.ts";
import { activeConfig } from "../../clients/talos/active-config.ts";
import { readComponentImages, versionOfImage } from "../../clients/talos/component-images.ts";
import { readCredentials } from "../../clients/talos/talosconfig.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import type { ClusterAccess } from "../infrastructure/cluster-access.ts";
import { assertDiskKeyExists } from "../infrastructure/data-disks.ts";
import { assertAddressesAvailable } from "../infrastructure/ledger/address-guard.ts";
import { assertHypervisorReady, listMachines } from "../infrastructure/machines.ts";
import { NodeClients } from "../infrastructure/node-clients.ts";
import { explainForeign } from "../infrastructure/physical/installer.ts";
import { probeMachine } from "../infrastructure/physical/survey.ts";
import { askProviders } from "../infrastructure/providers.ts";
import { assertVotersKnown } from "./etcd-voters.ts";
import { findCniChange } from "../platform/pod-network/guard.ts";

/**
 * Checks everything that `up` would refuse, while the nodes to be removed still exist.
 * @param nodes the nodes to be removed, and those that `up` will create
 * @throws CastleError lifecycle/upgrade-order, lifecycle/foreign-node, lifecycle/address-changed,
 *   lifecycle/quarantined, infra/host-offline, infra/preflight, infra/image-factory
 */
export async function assertUpWillSucceed(
  run: CastleRun,
  { clients }: Pick<ClusterAccess, "clients">,
  { leaving, created }: { readonly leaving: readonly CastleNode[]; readonly created: readonly CastleNode[] },
): Promise<void> {
  // First, because an image may take minutes to build, and the cluster can change in that time.
  await assertHypervisorReady(run, leaving, created);
  await Promise.all([
    assertClusterMatches(run),
    assertVotersKnown(run, clients, leaving),
    assertAddressesAvailable(run, created),
  ]);
}

/**
 * Checks, before the nodes are wiped, that `up` will accept their machines.
 * @throws CastleError infra/plan-refused
 */
export async function assertMachinesReusable(run: CastleRun): Promise<void> {
  const conflicts = await askProviders(run, ({ manager }, own) => manager?.findConflicts(own));
  if (conflicts.length === 0) return;
  throw new CastleError("infra/plan-refused", {
    message: conflicts.join("; "),
    hint: "nothing was wiped. Set the machines' current values in castle.yaml, or first delete the machines and their disks: castle down",
  });
}

/**
 * Machines are created only after the cluster's secrets were saved. If there are machines but no secrets, the secrets
 * are lost, and new ones would create a second cluster that cannot control the first one's nodes.
 * @throws CastleError lifecycle/secrets-lost
 */
export async function assertSecretsExist(
  run: Pick<CastleRun, "castle" | "infrastructure" | "store" | "signal">,
): Promise<void> {
  const { castle, store } = run;
  await assertDiskKeyExists(run);
  if ((await store.get("talos-secrets")) !== undefined) return;
  const probes = listPhysical(castle).map(async (node) =>
    (await probeMachine(run, node)) === "stranger" ? [node] : [],
  );
  const [configured] = (await Promise.all(probes)).flat();
  if (configured !== undefined) throw new CastleError("lifecycle/foreign-node", explainForeign(configured));
  const ours = (await listMachines(run)).filter(({ vmid, name }) =>
    castle.nodes.some((node) => node.vmid === vmid || node.name === name),
  );
  if (ours.length === 0) return;
  throw new CastleError("lifecycle/secrets-lost", {
    message: `${ours.map(({ name }) => name).join(", ")} exist, but ${store.description} does not contain the secrets that cluster ${castle.name} was created with`,
    hint: `${recoveryHint(castle)}. If no copy is left, see "If the newer secrets are lost" in docs/tasks/recover-secrets.md`,
    details: {
      machines: ours.map(({ vmid, name, host }) => ({ vmid, name, host })),
      store: store.description,
    },
  });
}

function recoveryHint({ secrets }: Pick<CastleRun["castle"], "secrets">): string {
  if (secrets?.kind !== "infisical")
    return "run castle secrets recover, or get that file from another computer";
  return "if they are stored elsewhere, correct secrets.infisical in castle.yaml; otherwise run castle secrets sync from the machine that created the cluster, castle secrets recover, or castle restore from a backup";
}

/** Milliseconds for a control plane to report its version; one that does not exist yet must not delay `up`. */
const ANSWER_TIMEOUT_MS = 2_000;

type ClusterRun = Pick<CastleRun, "castle" | "infrastructure" | "store" | "signal">;

/**
 * Checks, before anything is touched, whether castle.yaml specifies the Kubernetes version and the CNI that the cluster
 * runs. `up` does not change versions: API servers, kubelets and the Talos manifests must be upgraded in order, which
 * `castle upgrade` does.
 * @returns whether a control plane responded
 * @throws CastleError lifecycle/upgrade-order, lifecycle/cni-change
 */
export async function assertClusterMatches(run: ClusterRun): Promise<boolean> {
  const configs = await readRunningConfigs(run);
  const change = findCniChange(run.castle, configs);
  if (change !== undefined) throw new CastleError("lifecycle/cni-change", change);
  const versions = configs
    .flatMap((config) => Object.values(readComponentImages(config)))
    .flatMap((image) => versionOfImage(image) ?? []);
  const reason = findVersionConflict(versions, run.castle.kubernetes.version);
  if (reason !== undefined) throw new CastleError("lifecycle/upgrade-order", reason);
  return configs.length > 0;
}

/** The machine configurations of the control planes that respond. */
export async function readRunningConfigs(run: ClusterRun): Promise<readonly string[]> {
  const { castle, signal, store } = run;
  const talosconfig = await store.get("talosconfig");
  if (talosconfig === undefined) return [];
  const clients = new NodeClients(run, readCredentials(talosconfig));
  const read = async (node: CastleNode) =>
    activeConfig(await clients.trusted(node), { signal, deadline: ANSWER_TIMEOUT_MS }).catch(ignoreFailure);
  const configs = await Promise.all(controlPlanes(castle).map(read)).finally(() => clients.close());
  return configs.filter((config) => config !== undefined);
}

/**
 * Why `up` cannot work with this version; undefined: it can.
 * @param running the versions of all components that report one; an interrupted upgrade leaves several, including the
 *   one in the spec
 */
export function findVersionConflict(
  running: readonly string[],
  wanted: string,
): { readonly message: string; readonly hint: string } | undefined {
  if (running.length === 0 || running.includes(wanted)) return undefined;
  const versions = [...new Set(running)].sort();
  return {
    message: `Kubernetes ${versions.join(" and ")} is running, but castle.yaml specifies ${wanted}: castle up does not change versions`,
    hint: `run castle upgrade, or set kubernetes.version back to ${versions.at(-1)}`,
  };
}
