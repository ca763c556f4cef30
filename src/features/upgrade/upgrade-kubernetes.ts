import { runStep } from "../../support/journal/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { activeConfig } from "../../clients/talos/active-config.ts";
import type { ImageName } from "../../clients/talos/component-images.ts";
import { callOwnApiServer } from "../../clients/talos/config-text.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { waitForHealthyNodes } from "../../cluster/up/health.ts";
import { withKubeletRestarts } from "../../cluster/up/kubelets.ts";
import type { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { groupByRestart } from "./components.ts";
import type { UpgradeStep } from "./path.ts";
import { assertNotPaused } from "./pause.ts";
import { pullAhead } from "./pull-ahead.ts";
import type { NodeImages } from "./rendered-images.ts";
import { withSilencedAlerts } from "../../cluster/node/drain/silence-alerts.ts";
import { configureImages, type KubernetesContext, upgradeComponents } from "./upgrade-component.ts";

/** Milliseconds for which all nodes must be healthy before the next component restarts. */
const STABLE_PERIOD_MS = 2_000;

export interface UpgradeContext extends KubernetesContext {
  readonly run: CastleRun;
  readonly clients: NodeClients;
  /** The images of a version of Kubernetes. */
  readonly renderImages: (kubernetes: string) => Promise<NodeImages>;
  /** Milliseconds; 2 000 by default. */
  readonly stablePeriod?: number;
}

type KubernetesStep = Extract<UpgradeStep, { product: "kubernetes" }>;

/**
 * Pulls the images of these steps on every node that will run them, so that a wrong name or a full disk is found before
 * the first component restarts.
 * @throws CastleError lifecycle/upgrade-blocked
 */
export async function pullImages(
  { run, clients, renderImages }: Pick<UpgradeContext, "run" | "clients" | "renderImages">,
  steps: readonly UpgradeStep[],
): Promise<{ detail: string }> {
  for (const { to } of steps.filter(({ product }) => product === "kubernetes")) {
    const images = await renderImages(to);
    await Promise.all(run.castle.nodes.map((node) => pullOnNode({ run, clients }, node, images)));
  }
  return { detail: steps.map(({ to }) => to).join(", ") };
}

async function pullOnNode(
  { run: { castle, signal }, clients }: Pick<UpgradeContext, "run" | "clients">,
  node: CastleNode,
  images: NodeImages,
): Promise<void> {
  const client = await clients.trusted(node);
  // Workers run kube-proxy, too, but only the control planes' configuration names it.
  const proxy = [...images.values()].find((named) => "kube-proxy" in named)?.["kube-proxy"];
  const wanted = { ...(proxy === undefined ? {} : { "kube-proxy": proxy }), ...images.get(node.name) };
  // Sequentially, because parallel pulls would share the node's bandwidth.
  for (const [name, image] of Object.entries(wanted)) {
    if (name === "kube-proxy" && !castle.network.kubeProxy) continue;
    await pullAhead(client, image, { namespace: name === "kubelet" ? "SYSTEM" : "CRI", signal });
    // A restore runs it as a pod, perhaps while the registry is down with the cluster.
    if (name === "kubelet" && node.role === "controlplane")
      await pullAhead(client, image, { namespace: "CRI", signal });
  }
}

/**
 * Upgrades every component to the step's version, in the order of the step, on one node at a time. All nodes have to be
 * healthy before the next one.
 * @throws CastleError lifecycle/upgrade-failed, lifecycle/timed-out
 */
export async function upgradeKubernetes(context: UpgradeContext, step: KubernetesStep): Promise<void> {
  const { run, clients, stablePeriod = STABLE_PERIOD_MS } = context;
  const { castle, report } = run;
  const images = await context.renderImages(step.to);
  const groups = groupByRestart(step.components, { callOwnServer: await areControllersLocal(context) });
  await withKubeletRestarts(run, clients, async () => {
    for (const { components, node: name } of groups) {
      const node = castle.nodes.find((one) => one.name === name);
      if (node === undefined) throw new Error(`the cluster has no node ${name}`);
      await assertNotPaused(run.home);
      const id = `${step.id}-${components.join("-")}-${name}`;
      const title = `${name}: ${components.join(" and ")} ${step.to}`;
      const wanted = components.map((component) => [component, getImage(images, name, component)]);
      await runStep(report, { id, title }, async () => {
        await withSilencedAlerts(context, node, async () => {
          await upgradeComponents(context, node, Object.fromEntries(wanted));
          await waitForHealthyNodes(run, clients, stablePeriod);
        });
      });
    }
  });
  // The control plane configuration determines the kube-proxy image in the Talos manifests.
  for (const node of controlPlanes(castle)) {
    const image = images.get(node.name)?.["kube-proxy"];
    if (image !== undefined) await configureImages(context, node, { "kube-proxy": image });
  }
}

/**
 * Whether every control plane's controllers use only the local API server. Then all three can restart together: none of
 * them talks to an older API server.
 */
async function areControllersLocal({
  run,
  clients,
}: Pick<UpgradeContext, "run" | "clients">): Promise<boolean> {
  const configs = await Promise.all(
    controlPlanes(run.castle).map(async (node) =>
      activeConfig(await clients.trusted(node), { signal: run.signal }),
    ),
  );
  return configs.every((config) => config !== undefined && callOwnApiServer(config));
}

function getImage(images: NodeImages, node: string, name: ImageName): string {
  const image = images.get(node)?.[name];
  if (image === undefined) throw new Error(`the configuration of ${node} has no image for ${name}`);
  return image;
}
