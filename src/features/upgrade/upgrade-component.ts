import { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { Nodes } from "../../clients/kubernetes/model/core.ts";
import { isReady } from "../../clients/kubernetes/model/meta.ts";
import { Pods } from "../../clients/kubernetes/model/pod.ts";
import { find } from "../../clients/kubernetes/model/read.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { poll } from "../../support/poll.ts";
import { activeConfig } from "../../clients/talos/active-config.ts";
import {
  type ComponentImages,
  readComponentImages,
  withComponentImages,
} from "../../clients/talos/component-images.ts";
import { kubeletSpecs, readComponentConfig } from "../../clients/talos/kubernetes-components.ts";
import { applyConfig } from "../../clients/talos/machine.ts";
import { getResource } from "../../clients/talos/resources.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import type { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { type Component, COMPONENTS, type ControlPlaneComponent } from "./components.ts";

export interface KubernetesContext {
  readonly run: Pick<CastleRun, "signal" | "timeout">;
  readonly clients: Pick<NodeClients, "trusted">;
  readonly api: KubernetesApi;
}

const POLL_INTERVAL_MS = 500;

/**
 * Gives components of one node their new images, all at once, and waits until they run and are ready. Work done before
 * an interruption is not repeated, only waited for.
 * @throws CastleError lifecycle/timed-out, lifecycle/upgrade-failed
 */
export async function upgradeComponents(
  context: KubernetesContext,
  node: CastleNode,
  images: Readonly<Partial<Record<Component, string>>>,
): Promise<void> {
  await configureImages(context, node, images);
  await Promise.all(
    COMPONENTS.map(async (component) => {
      const image = images[component];
      if (image === undefined) return;
      if (component === "kubelet") await waitForKubelet(context, node, image);
      else await waitForStaticPod(context, { node, component, image });
    }),
  );
}

/** Does nothing if the configuration already has these images. None of them requires a reboot. */
export async function configureImages(
  { run: { signal }, clients }: Pick<KubernetesContext, "run" | "clients">,
  node: CastleNode,
  images: ComponentImages,
): Promise<void> {
  const client = await clients.trusted(node);
  const config = await activeConfig(client, { signal });
  if (config === undefined) {
    throw new CastleError("talos/not-ready", { message: `${node.name} has no machine configuration` });
  }
  const present = new Map(Object.entries(readComponentImages(config)));
  if (Object.entries(images).every(([name, image]) => present.get(name) === image)) return;
  await applyConfig(client, withComponentImages(config, images), { mode: "NO_REBOOT", signal });
}

async function waitForKubelet(context: KubernetesContext, node: CastleNode, image: string): Promise<void> {
  const { run, clients, api } = context;
  const { signal } = run;
  await waitUntilUpgraded(context, node, "kubelet", async () => {
    const spec = await getResource(await clients.trusted(node), kubeletSpecs, "kubelet", { signal });
    if (spec?.spec.image !== image) return `Talos still runs ${spec?.spec.image ?? "none"}`;
    const found = await find(api, Nodes, { name: node.name, signal });
    const version = found?.status.nodeInfo.kubeletVersion || "nothing";
    if (!isReady(found)) return `the Node reports ${version} and is not Ready`;
    return image.includes(`:${version}`) ? undefined : `the Node reports ${version}`;
  });
}

/** Talos writes the version of the configuration that a static pod was made from into this annotation. */
const CONFIG_VERSION = "talos.dev/config-version";
/** After this many restarts, a container in backoff is not expected to recover. */
const HOPELESS_RESTARTS = 3;

interface StaticPodUpgrade {
  readonly node: CastleNode;
  readonly component: ControlPlaneComponent;
  readonly image: string;
}

async function waitForStaticPod(
  context: KubernetesContext,
  { node, component, image }: StaticPodUpgrade,
): Promise<void> {
  const { run, clients, api } = context;
  const { signal } = run;
  await waitUntilUpgraded(context, node, component, async () => {
    const client = await clients.trusted(node);
    const config = await readComponentConfig(client, component, { signal });
    if (config?.spec.image !== image) return `Talos still runs ${config?.spec.image ?? "none"}`;
    const pod = await find(api, Pods, {
      namespace: "kube-system",
      name: `${component}-${node.name}`,
      signal,
    });
    if (pod?.metadata.annotations[CONFIG_VERSION] !== config.version) return "its pod is still the old one";
    const [container] = pod.status.containerStatuses;
    const { reason = "", message = "" } = container?.state.waiting ?? {};
    const problem = reason === "" ? "its pod is not Ready" : `${reason}: ${message}`;
    if (reason === "CrashLoopBackOff" && (container?.restartCount ?? 0) >= HOPELESS_RESTARTS)
      throw upgradeFailedError(node, component, problem);
    return isReady(pod) ? undefined : problem;
  });
}

/** An API server that restarts drops its connections, so a failed call only delays the wait. */
async function waitUntilUpgraded(
  { run: { signal, timeout } }: KubernetesContext,
  node: CastleNode,
  component: Component,
  findProblem: () => Promise<string | undefined>,
): Promise<void> {
  let problem: string | undefined;
  const check = async () => {
    problem = await findProblem().catch((error: unknown) => {
      if (!isFailure(error) || error.code === "lifecycle/upgrade-failed") throw error;
      return error.message;
    });
    return problem === undefined ? true : undefined;
  };
  const onTimeout = () => upgradeFailedError(node, component, `${problem} after ${timeout / 1000} s`);
  await poll(check, { interval: POLL_INTERVAL_MS, timeout, signal, onTimeout });
}

function upgradeFailedError(node: CastleNode, component: Component, reason: string): CastleError {
  const logs =
    component === "kubelet"
      ? `castle talosctl -- -n ${node.address} logs kubelet`
      : `castle talosctl -- -n ${node.address} containers -k, then logs -k with the container's id`;
  return new CastleError("lifecycle/upgrade-failed", {
    message: `The new ${component} on ${node.name} did not become ready: ${reason}`,
    hint: `${logs}; nothing else was changed, and castle upgrade continues from here`,
    details: { node: node.name, component },
  });
}
