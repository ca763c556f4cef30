import type { LabControl } from "../../lab/daemon/control-client.ts";
import type { OperationRequest } from "../../lab/daemon/control-protocol.ts";
import { GUEST_AGENT_SCHEMATIC } from "../../lab/machine/guest-agent.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { isContainer } from "../../spec/driver.ts";
import { versionOfImage } from "../../clients/talos/component-images.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import type { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import type { UpgradePlan } from "./plan.ts";
import type { Versions } from "../../spec/versions.ts";
import type { Product } from "./releases.ts";
import { createNodeInstaller, type TalosInstaller } from "./talos-installer.ts";

/** Builds the lab's parts for these versions if they are missing, and returns their paths. */
export type BuildSystem = (versions: Versions) => Promise<OperationRequest<"system">>;

/** Creates the Talos installer for the cluster's nodes. */
export function createInstaller(
  run: Pick<CastleRun, "castle" | "infrastructure" | "signal" | "timeout">,
  clients: Pick<NodeClients, "trusted">,
): TalosInstaller {
  const { lab } = run.infrastructure;
  const own = createNodeInstaller(run, clients);
  if (lab === undefined) return own;
  const select = (node: CastleNode) => (isContainer(run.castle, node) ? createLabInstaller(lab) : own);
  return {
    pull: (node, system) => select(node).pull(node, system),
    install: (node, system) => select(node).install(node, system),
    restart: (node, system) => select(node).restart(node, system),
    waitUntilIdle: (node, from) => select(node).waitUntilIdle(node, from),
    reboot: (node) => select(node).reboot(node),
    rollBack: (node) => select(node).rollBack(node),
  };
}

/** Talos does not upgrade itself in a container, so the lab's hypervisor does that. */
export function createLabInstaller(lab: LabControl): TalosInstaller {
  const restart: TalosInstaller["reboot"] = async ({ vmid }) => {
    await lab.call("restart", { vmid });
  };
  return {
    // `addSystems` has given the lab its systems, and the hypervisor runs one operation per machine at a time.
    pull: (_node, system) => Promise.resolve(system),
    waitUntilIdle: () => Promise.resolve(),
    install: async ({ vmid }, { image }) => {
      const version = versionOfImage(image);
      if (version === undefined) throw new Error(`${image} has no version tag`);
      await lab.call("install", { vmid, version, guestAgent: image.includes(GUEST_AGENT_SCHEMATIC) });
    },
    restart,
    reboot: restart,
    rollBack: async ({ vmid }) => {
      await lab.call("rollback", { vmid });
    },
  };
}

/** Gives a lab the systems and images of all these versions, one after the other. */
export async function addSystems(
  lab: LabControl,
  build: BuildSystem,
  versions: readonly Versions[],
): Promise<void> {
  for (const pair of versions) await lab.call("system", await build(pair));
}

/** The versions that run after each step of the plan. */
export function listVersions(plan: Pick<UpgradePlan, "targets" | "steps">): readonly Versions[] {
  const steps = plan.steps.map(({ step }) => step);
  const running = (product: Product) =>
    steps.find((step) => step.product === product)?.from[0] ?? plan.targets[product];
  let versions: Versions = { talos: running("talos"), kubernetes: running("kubernetes") };
  return steps.map(({ product, to }) => {
    versions = { ...versions, [product]: to };
    return versions;
  });
}
