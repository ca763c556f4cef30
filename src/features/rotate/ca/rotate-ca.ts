import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure, ignoreUnreachableApi } from "../../../support/errors/failure.ts";
import { runStep } from "../../../support/journal/step.ts";
import { type Node, Nodes } from "../../../clients/kubernetes/model/core.ts";
import { isReady } from "../../../clients/kubernetes/model/meta.ts";
import { requireSecret } from "../../../clients/secrets/require-secret.ts";
import type { Castle } from "../../../spec/castle.ts";
import { Secret } from "../../../support/secret.ts";
import {
  assertAuthoritiesCurrent,
  AUTHORITY_TITLES,
  listTrusted,
  readAuthority,
  replaceAuthority,
} from "../../../clients/talos/authorities.ts";
import type { AuthorityName, CaRotation } from "../../../formats/secrets/ca-rotation.ts";
import { clusterIdentity } from "../../../clients/talos/cluster-identity.ts";
import { type CastleConfigs, configContract, renderConfigs } from "../../../clients/talos/config.ts";
import { generateSecrets } from "../../../clients/talos/secrets.ts";
import { readCredentials } from "../../../clients/talos/talosconfig.ts";
import { list } from "../../../clients/kubernetes/model/read.ts";
import type { Talosctl } from "../../../clients/talos/talosctl.ts";
import type { CastleRun } from "../../../cluster/infrastructure/castle-run.ts";
import {
  assertNoCaRotation,
  isInPhase,
  readCaRotation,
} from "../../../cluster/infrastructure/ca-rotation.ts";
import { withClusterAccess } from "../../../cluster/infrastructure/cluster-access.ts";
import { assertNothingUnfinished } from "../../../cluster/infrastructure/ledger/unfinished.ts";
import { renderIdentity } from "../../../cluster/node/identity.ts";
import { readNodeConfig } from "./nodes.ts";
import { type CaCluster, readConfigs, runPhases } from "./phases.ts";
import { openKubernetesCluster } from "./kubernetes.ts";
import { openTalosCluster } from "./talos.ts";
import { findRemainingWorkers } from "./without-cluster.ts";

/**
 * Checks that every node can take part in a new rotation, without changing anything.
 * @returns the rotation to resume, if there is one
 * @throws CastleError lifecycle/unfinished, lifecycle/foreign-node, talos/…, kubernetes/…
 */
export async function checkCaRotation(run: CastleRun, name: AuthorityName): Promise<CaRotation | undefined> {
  const pending = await readCaRotation(run);
  if (pending?.name !== name) await assertNoCaRotation(run);
  if (pending !== undefined) return pending;
  const talos = readCredentials(await requireSecret(run, "talosconfig"));
  const { configs, failures } = await readConfigs(run, (node) => readNodeConfig(run, node, [talos]));
  if (failures[0] !== undefined) {
    if ((await findRemainingWorkers(run).catch(ignoreFailure)) === undefined) throw failures[0];
    throw new CastleError("lifecycle/not-raised", {
      message: `Cluster ${run.castle.name} has no control plane whose CA could be rotated`,
      hint: "castle up",
    });
  }
  await assertNothingUnfinished(run);
  const [wanted] = (await renderWith(run, await requireSecret(run, "talos-secrets"))).values();
  for (const active of configs.values()) assertAuthoritiesCurrent(active, wanted);
  await withClusterAccess(run, async ({ api }) => {
    const nodes = api && list(api, Nodes, { signal: run.signal });
    // The Talos CA can be rotated while Kubernetes is down.
    const found = await (name === "talos" ? nodes?.catch(ignoreUnreachableApi) : nodes);
    assertNodesListed(run.castle, found ?? []);
    if (name === "kubernetes") assertNodesReady(run.castle, found ?? []);
  });
  return undefined;
}

/**
 * While a node is unreachable, a rotation can only bring the others into its current phase.
 * @returns a warning for each unreachable node
 * @throws CastleError talos/unreachable if they are in it already
 */
export async function checkResumable(run: CastleRun, rotation: CaRotation): Promise<readonly string[]> {
  const cluster = await openCluster(run, rotation, () => Promise.resolve());
  const { configs, failures } = await readConfigs(run, (node) => cluster.readConfig(node));
  if (failures[0] !== undefined && [...configs.values()].every((config) => isInPhase(config, rotation)))
    throw failures[0];
  return failures.map(
    ({ message }) => `${message}, so the rotation will stop once the other nodes have reached its phase`,
  );
}

async function openCluster(
  run: CastleRun,
  rotation: CaRotation,
  updateSchedule: () => Promise<void>,
): Promise<CaCluster> {
  if (rotation.name === "talos") return openTalosCluster(run, rotation, updateSchedule);
  return openKubernetesCluster(run, readCredentials(await requireSecret(run, "talosconfig")));
}

function assertNodesListed(castle: Castle, nodes: readonly Node[]): void {
  const listed = new Set(castle.nodes.map(({ name }) => name));
  const unlisted = nodes.map(({ metadata }) => metadata.name).filter((name) => !listed.has(name));
  if (unlisted.length === 0) return;
  throw new CastleError("lifecycle/foreign-node", {
    message: `A rotation would cut off the nodes that castle.yaml does not list: ${unlisted.join(", ")}`,
    hint: "add them to castle.yaml; castle ghosts shows those that no longer exist",
  });
}

function assertNodesReady(castle: Castle, nodes: readonly Node[]): void {
  const ready = new Set(nodes.filter((node) => isReady(node)).map(({ metadata }) => metadata.name));
  const unready = castle.nodes.map(({ name }) => name).filter((name) => !ready.has(name));
  if (unready.length === 0) return;
  throw new CastleError("kubernetes/not-ready", {
    message: `A rotation needs every kubelet, but these nodes are not Ready: ${unready.join(", ")}`,
    hint: "castle doctor",
  });
}

/**
 * Replaces a CA on the running nodes, or finishes an interrupted rotation.
 * @param updateSchedule updates the scheduled backups from the secret store
 */
export async function rotateCa(
  run: CastleRun,
  name: AuthorityName,
  updateSchedule: () => Promise<void>,
): Promise<void> {
  const { rotation } = await runStep(run.report, { id: "ca-check", title: "Preflight checks" }, async () => {
    const pending = await checkCaRotation(run, name);
    return {
      rotation: pending ?? (await createRotation(run, name)),
      ...(pending && { detail: "resuming" }),
    };
  });
  await runPhases(run, await openCluster(run, rotation, updateSchedule), rotation);
  // The machine configurations in the cluster's home contain the old CA.
  await renderIdentity(run);
}

/** @throws CastleError talos/render-failed if the next `up` would bring the old CA back */
async function createRotation(run: CastleRun, name: AuthorityName): Promise<CaRotation> {
  const bundle = await requireSecret(run, "talos-secrets");
  const generated = await generateSecrets(findTool(run), configContract(run.castle.talos.version));
  const [old, next] = [readAuthority(bundle, name), readAuthority(generated, name)];
  for (const [node, config] of await renderWith(run, replaceAuthority(bundle, name, next))) {
    const trusted = listTrusted(config.reveal(), name);
    if (trusted[0] === next.certificate && !trusted.includes(old.certificate)) continue;
    throw new CastleError("talos/render-failed", {
      message: `A patch of ${node} sets the ${AUTHORITY_TITLES[name]} CA, so castle up would undo the rotation`,
      hint: "remove the CA from the patches in castle.yaml; the secret store has it",
    });
  }
  return { cluster: clusterIdentity(bundle).id, name, phase: "trust", old, next };
}

function findTool({ programs, home, signal }: CastleRun): Talosctl {
  return { path: programs.talosctl, folder: home.talos, signal };
}

/** Only the CAs of these configurations are used, so any disk key will do. */
async function renderWith(run: CastleRun, bundle: Secret): Promise<CastleConfigs["nodes"]> {
  const secrets = { bundle, diskKey: new Secret("unused") };
  return (await renderConfigs(findTool(run), run.castle, run.infrastructure.nodes, secrets)).nodes;
}
