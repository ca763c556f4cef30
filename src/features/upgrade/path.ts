import { CastleError } from "../../support/errors/castle-error.ts";
import { minorOf, runsKubernetes, type Versions } from "../../spec/versions.ts";
import { type ComponentUpgrade, orderComponents, type RunningNode } from "./components.ts";
import type { Product, Releases } from "./releases.ts";

interface CommonStep {
  /** For `--until`: talos-1.12, kubernetes-1.35. */
  readonly id: string;
  /** The versions that it replaces, each once. */
  readonly from: readonly string[];
  readonly to: string;
  /** The nodes that it changes, in order. */
  readonly nodes: readonly string[];
}

export type UpgradeStep =
  | (CommonStep & { readonly product: "talos" })
  | (CommonStep & { readonly product: "kubernetes"; readonly components: readonly ComponentUpgrade[] });

/**
 * The steps from the running versions to the targets, each by one minor version at most. Talos goes first whenever it
 * supports the current Kubernetes version, because the newer Kubernetes needs it. The remainder of an interrupted step
 * comes first.
 * @param nodes in the order in which they are interrupted, control planes first
 * @throws CastleError lifecycle/upgrade-order
 */
export function solvePath(
  nodes: readonly RunningNode[],
  targets: Versions,
  releases: Releases,
): readonly UpgradeStep[] {
  assertForward(nodes, targets);
  if (!runsKubernetes(targets.talos, targets.kubernetes)) throw mismatchError(targets);
  const steps: UpgradeStep[] = [];
  let current = nodes;
  for (;;) {
    const talos = nextTalosStep(current, targets.talos, releases);
    const kubernetes = nextKubernetesStep(current, targets.kubernetes, releases);
    const next = [talos, kubernetes].find((step) => step !== undefined && isSupported(current, step));
    if (next === undefined) {
      if (talos === undefined && kubernetes === undefined) return steps;
      throw noPathError(current, targets);
    }
    steps.push(next);
    current = applyStep(current, next);
  }
}

/** The versions after a step. */
export function applyStep(nodes: readonly RunningNode[], step: UpgradeStep): readonly RunningNode[] {
  if (step.product === "talos")
    return nodes.map((node) => (step.nodes.includes(node.name) ? { ...node, talos: step.to } : node));
  return step.components.reduce(
    (state, { component, node: name }) =>
      state.map((node) =>
        node.name === name ? { ...node, components: { ...node.components, [component]: step.to } } : node,
      ),
    nodes,
  );
}

/** The names of the nodes on which these steps install Talos. */
export function listTalosNodes(steps: readonly UpgradeStep[]): ReadonlySet<string> {
  return new Set(steps.flatMap(({ product, nodes }) => (product === "talos" ? nodes : [])));
}

/** All running Kubernetes versions, across nodes and components. */
export function kubernetesVersions(nodes: readonly RunningNode[]): readonly string[] {
  return nodes.flatMap(({ components }) => Object.values(components));
}

function nextTalosStep(
  nodes: readonly RunningNode[],
  target: string,
  releases: Releases,
): UpgradeStep | undefined {
  const running = nodes.map(({ talos }) => talos);
  const to = nextVersion("talos", running, target, releases);
  if (to === undefined) return undefined;
  const due = nodes.filter(({ talos }) => isDue(talos, to, target));
  const from = due.map(({ talos }) => talos);
  return { product: "talos", ...describeStep("talos", to, from), nodes: due.map(({ name }) => name) };
}

function nextKubernetesStep(
  nodes: readonly RunningNode[],
  target: string,
  releases: Releases,
): UpgradeStep | undefined {
  const running = kubernetesVersions(nodes);
  const to = nextVersion("kubernetes", running, target, releases);
  if (to === undefined) return undefined;
  const components = orderComponents(nodes, (version) => isDue(version, to, target));
  const due = new Set(components.map(({ node }) => node));
  const from = running.filter((version) => isDue(version, to, target));
  return {
    product: "kubernetes",
    ...describeStep("kubernetes", to, from),
    nodes: nodes.map(({ name }) => name).filter((name) => due.has(name)),
    components,
  };
}

/** A step that changes no node: only the work after its last node remains. */
export function createEmptyStep(product: Product, to: string): UpgradeStep {
  const step = { ...describeStep(product, to, []), nodes: [] };
  return product === "talos" ? { ...step, product } : { ...step, product, components: [] };
}

function describeStep(product: Product, to: string, from: readonly string[]) {
  return { id: `${product}-1.${minorOf(to)}`, from: [...new Set(from)].sort(), to };
}

/** The lowest running version determines the step. Undefined: all of them are at the target. */
function nextVersion(
  product: Product,
  running: readonly string[],
  target: string,
  releases: Releases,
): string | undefined {
  if (running.every((version) => version === target)) return undefined;
  const next = Math.min(...running.map(minorOf)) + 1;
  if (next >= minorOf(target)) return target;
  const release = releases[product].get(next);
  if (release !== undefined) return release;
  throw new CastleError("lifecycle/upgrade-order", {
    message: `Upgrading to ${formatProduct(product)} ${target} requires 1.${next} first, but no such release is available`,
    hint: `${[...releases[product].values()].join(", ")} can be installed`,
  });
}

/** Intermediate steps accept any patch release of the minor version; the final step does not. */
function isDue(version: string, to: string, target: string): boolean {
  return to === target ? version !== to : minorOf(version) < minorOf(to);
}

/** Whether all Talos and Kubernetes versions are compatible before, during and after the step. */
function isSupported(nodes: readonly RunningNode[], step: UpgradeStep): boolean {
  const talos = nodes.map(({ talos: version }) => version);
  const kubernetes = kubernetesVersions(nodes);
  return step.product === "talos"
    ? kubernetes.every((version) => runsKubernetes(step.to, version))
    : talos.every((version) => runsKubernetes(version, step.to));
}

function assertForward(nodes: readonly RunningNode[], targets: Versions): void {
  const running = { talos: nodes.map(({ talos }) => talos), kubernetes: kubernetesVersions(nodes) };
  for (const product of ["talos", "kubernetes"] as const) {
    const newest = running[product].find((version) => minorOf(version) > minorOf(targets[product]));
    if (newest === undefined) continue;
    throw new CastleError("lifecycle/upgrade-order", {
      message: `${formatProduct(product)} ${newest} is running, and ${targets[product]} is older: a cluster cannot be downgraded to an older minor version`,
      hint: `castle upgrade --${product} ${newest}; to return to the state before an upgrade, restore a backup: castle backup list`,
    });
  }
}

function mismatchError({ talos, kubernetes }: Versions): CastleError {
  return new CastleError("lifecycle/upgrade-order", {
    message: `Talos ${talos} does not support Kubernetes ${kubernetes}`,
    hint: "castle upgrade without versions selects the latest compatible ones",
  });
}

function noPathError(nodes: readonly RunningNode[], targets: Versions): CastleError {
  const talos = [...new Set(nodes.map(({ talos: version }) => version))].join(" and ");
  const kubernetes = [...new Set(kubernetesVersions(nodes))].join(" and ");
  return new CastleError("lifecycle/upgrade-order", {
    message: `There is no upgrade path from Talos ${talos} with Kubernetes ${kubernetes} to Talos ${targets.talos} with Kubernetes ${targets.kubernetes} that keeps both compatible at every step`,
    hint: "castle upgrade without versions selects the latest compatible ones",
  });
}

export function formatProduct(product: Product): string {
  return product === "talos" ? "Talos" : "Kubernetes";
}
