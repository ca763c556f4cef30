import { ignoreFailure, isFailure } from "../../support/errors/failure.ts";
import type { MachinePower } from "../../clients/machines/provider.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { listVirtual } from "../../spec/metal.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { affectNodes, type Effect } from "../infrastructure/effects.ts";
import { readCaRotation } from "../infrastructure/ca-rotation.ts";
import { planMachineChange } from "../infrastructure/machines.ts";
import { readPowers } from "../infrastructure/power-control.ts";
import { resolveZones } from "../infrastructure/zones.ts";
import { omitMissingImages } from "../platform/missing-images.ts";
import type { ChangePlan } from "../plan/change-plan.ts";
import { planEmptyEtcd } from "../node/lost-etcd.ts";
import { planNodes } from "./plan.ts";

/**
 * What `up` does to the nodes. It runs no Terraform and waits for no node, so that every command that ends with `up` can
 * afford it.
 * @param renewed the nodes that the command has deleted or wiped by then
 * @throws CastleError talos/secrets-outdated
 */
export async function planUpEffects(
  original: CastleRun,
  renewed: readonly CastleNode[] = [],
): Promise<Required<Pick<ChangePlan, "effects" | "notes" | "replacesEtcd">>> {
  // `up` itself reports these warnings.
  const run = { ...original, report: () => undefined };
  const nodes = run.castle.nodes.filter(({ name }) => renewed.every((node) => node.name !== name));
  const powers = await readPowers(run, nodes);
  const selectByPower = (power: MachinePower) => nodes.filter(({ name }) => powers?.get(name) === power);
  const [missing, stopped] = [selectByPower("missing"), selectByPower("stopped")];
  const others = nodes.filter((node) => !missing.includes(node) && !stopped.includes(node));
  const compared = others.length === 0 ? [] : await compareRunning(run, others);
  const restarting = compared.filter(({ restarts, machine }) => restarts === true || machine !== undefined);
  const unknown = [...stopped, ...others].flatMap(({ name }) =>
    compared.some((node) => node.name === name && node.change !== "unknown") ? [] : name,
  );
  const joining = [...missing, ...compared.filter(({ change }) => change === "configure")];
  const isEmpty = ({ name }: { readonly name: string }) =>
    [...renewed, ...joining].some((node) => node.name === name);
  // A control plane is replaced or added only while etcd runs.
  const lost =
    renewed.every(({ role }) => role === "worker") && controlPlanes(run.castle).every(isEmpty)
      ? await planEmptyEtcd(
          run,
          others.filter((node) => !isEmpty(node)),
        )
      : undefined;
  return {
    replacesEtcd: lost !== undefined,
    effects: [
      ...affectNodes("create-machine", missing),
      ...affectNodes("start", stopped),
      ...affectNodes("join", joining),
      ...affectNodes(
        "configure",
        compared.filter(({ change, deferred }) => change === "reconfigure" && !deferred),
      ),
      ...affectNodes(
        "drain",
        restarting.filter((node) => !isEmpty(node)),
      ),
      ...affectNodes("restart", [...restarting, ...(lost?.survivors ?? [])]),
    ],
    notes: [
      ...(lost === undefined ? [] : [lost.note]),
      ...(unknown.length === 0
        ? []
        : [`${unknown.join(", ")} could not be compared with castle.yaml; a node that differs may restart.`]),
    ],
  };
}

async function compareRunning(run: CastleRun, nodes: readonly CastleNode[]) {
  const isWanted = ({ name }: { readonly name: string }) => nodes.some((node) => node.name === name);
  // During a rotation, the nodes' CAs differ from the stored ones.
  if ((await readCaRotation(run)) !== undefined) return [];
  try {
    const located = await resolveZones(await omitMissingImages(run));
    return (await planNodes(located, (node) => !isWanted(node), 0)).filter(isWanted);
  } catch (error) {
    // A node may be restarting, and `up` waits for it.
    if (isFailure(error) && error.code !== "talos/secrets-outdated") return [];
    throw error;
  }
}

/** After these nodes have joined, `up` restarts those whose existing machine differs from the spec. */
export async function planMachineRestarts(
  run: CastleRun,
  nodes: readonly CastleNode[],
): Promise<readonly Effect[]> {
  // A guard reports a machine that cannot be read.
  const changes = await Promise.all(nodes.map((node) => planMachineChange(run, node).catch(ignoreFailure)));
  return affectNodes(
    "restart",
    nodes.filter((_, index) => changes[index] !== undefined),
  );
}

/** The effects of creating these nodes. A physical machine exists already. */
export function listCreations(nodes: readonly CastleNode[]): readonly Effect[] {
  return [...affectNodes("create-machine", listVirtual({ nodes })), ...affectNodes("join", nodes)];
}

/** The plan of `castle up`. It can finish an interrupted restore once etcd and the disks have their data. */
export async function planUp(run: CastleRun): Promise<ChangePlan> {
  return {
    ...(await planUpEffects(run)),
    finishes: (one) => one.verb === "restore" && one.etcd !== true && one.volumes !== true,
  };
}
