import { known } from "../../spec/known.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { isContainer } from "../../spec/driver.ts";
import { poll, tryPoll } from "../../support/poll.ts";
import type { TalosClient } from "../../clients/talos/client.ts";
import { SEPARABLE_VOLUMES } from "../../clients/talos/disk-encryption.ts";
import { discoveredVolumes, volumeStatuses } from "../../clients/talos/kinds.ts";
import { reset as resetMachine } from "../../clients/talos/machine.ts";
import { type NodeOwnership, queryOwnership } from "../../clients/talos/node-ownership.ts";
import { listResources } from "../../clients/talos/resources.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { describeConsole } from "../infrastructure/console-hint.ts";
import { type NodeClients, prepareOwnershipQuery } from "../infrastructure/node-clients.ts";
import { explainForeign } from "../infrastructure/physical/installer.ts";
import type { PowerControl } from "../infrastructure/power-control.ts";
import { type BootWatch, withBootWatchdog } from "../infrastructure/boot-watchdog.ts";
import { assertPlanned } from "../infrastructure/effects.ts";

export interface WipeContext {
  readonly run: BootWatch["run"] & Pick<CastleRun, "timeout" | "effects">;
  readonly clients: NodeClients;
  readonly power: PowerControl;
}

/**
 * The partitions with a cluster's data. The boot partitions stay, so that a machine boots into maintenance mode.
 * Talos wipes in this order. STATE is last, because a node without it counts as empty.
 */
const PARTITIONS = ["EPHEMERAL", "STATE"] as const;

/** The state of a node before its reset. */
export type NodeContent = "ours" | "empty" | "no machine";

/**
 * Waits until a node reports its state. A machine that is off is powered on first, because a disk that was never wiped
 * becomes a ghost. The caller does this for all nodes before it wipes the first: a booting worker needs a control plane
 * to sign the certificate of its machine API, and would otherwise never respond again.
 * @throws CastleError lifecycle/foreign-node, talos/unreachable
 */
export async function waitForNode(
  { run, clients, power }: WipeContext,
  node: CastleNode,
): Promise<NodeContent> {
  const { timeout, signal } = run;
  const query = await prepareOwnershipQuery(clients, node, signal);
  let last = "not queried yet";
  return poll(
    async () => {
      // Checked each time, because a machine that an earlier run has reset may shut down only now.
      const state = await power.state(node);
      if (state === "missing") return "no machine" as const;
      if (state === "stopped") await power.on(node);
      const found = await queryOwnership(query);
      switch (found.kind) {
        case "new":
          return "empty" as const;
        case "ours":
          return "ours" as const;
        case "stranger":
          throw foreignNodeError(node);
        case "silent":
          last = found.reason;
          return undefined;
        default:
          return found satisfies never;
      }
    },
    { interval: 200, timeout, signal, onTimeout: () => unreachableError(run, node, last) },
  );
}

/**
 * Starts the Reset sequence of a node. It does not leave etcd first, because all members are wiped. A node that refuses
 * may already be shutting down after an earlier run's reset: then this waits until it reports its state.
 * @throws CastleError talos/unreachable, lifecycle/foreign-node
 */
export async function wipeNode(context: WipeContext, node: CastleNode): Promise<void> {
  assertPlanned(context.run, "STATE", [node]);
  const { castle, timeout, signal } = context.run;
  const client = await context.clients.trusted(node);
  let last = "not queried yet";
  await poll(
    async () => {
      try {
        // A container's disks are folders without partitions, and the lab wipes all of them.
        const selection = isContainer(castle, node)
          ? {}
          : { partitions: await listPartitions(client, signal) };
        await resetMachine(client, { graceful: false, reboot: true, ...selection, signal });
        return true;
      } catch (error) {
        if (!isFailure(error)) throw error;
        last = error.message;
        return (await waitForNode(context, node)) === "ours" ? undefined : true;
      }
    },
    { interval: 200, timeout, signal, onTimeout: () => unreachableError(context.run, node, last) },
  );
}

/**
 * Talos refuses to wipe a partition that it has not located. That is right while the node boots, but after a volume has
 * failed, the later ones are never created.
 */
async function listPartitions(client: TalosClient, signal: AbortSignal): Promise<readonly string[]> {
  const volumes = await listResources(client, volumeStatuses, { signal });
  const dedicated = volumes.filter(({ id, spec }) => SEPARABLE_VOLUMES.has(id) && spec.type === "partition");
  const wanted = [...dedicated.map(({ id }) => id), ...PARTITIONS];
  if (volumes.every(({ spec }) => spec.errorMessage === undefined)) return wanted;
  const discovered = await listResources(client, discoveredVolumes, { signal });
  const labels = new Set(discovered.map(({ spec }) => spec.partition_label));
  return labels.has("STATE") ? wanted.filter((label) => labels.has(label)) : wanted;
}

export function foreignNodeError(node: CastleNode): CastleError {
  return new CastleError("lifecycle/foreign-node", {
    message: `${node.name} (${node.address}) was configured with different secrets, so castle cannot reset it`,
    hint: "check that no other machine has this address, and run castle secrets recover if the store's file was lost, or pull it after castle rotate talos-ca; otherwise castle down deletes all machines with their system disks",
    ...(node.metal && explainForeign(node)),
    details: { node: node.name, address: node.address },
  });
}

function unreachableError(
  { castle, timeout }: WipeContext["run"],
  node: CastleNode,
  reason: string,
): CastleError {
  const remedy = node.metal
    ? "remove it from castle.yaml"
    : "castle down deletes all machines with their system disks";
  return new CastleError("talos/unreachable", {
    message: `${node.name} (${node.address}) did not respond within ${timeout / 1000} s, so it could not be wiped: ${reason}`,
    hint: `${describeConsole(castle, node)}; run the same command again; if the node is broken, ${remedy}`,
    details: { node: node.name, address: node.address },
  });
}

/** Milliseconds between checks. */
const POLL_INTERVAL_MS = 200;

/**
 * Waits until a wiped node is back in maintenance mode without a configuration. If the hypervisor leaves it off after
 * the Reset, as the lab does with a container, it is powered on. If its boot hangs, it is power-cycled.
 * @throws CastleError lifecycle/timed-out
 */
export async function waitUntilWiped(context: WipeContext, node: CastleNode): Promise<void> {
  const { timeout, signal } = context.run;
  let last = "not queried yet";
  let isUnreachable = false;
  const wait = () =>
    poll(
      async () => {
        const found = await readNodeState(context, node);
        isUnreachable = found === "stopped" || found.kind === "silent";
        if (found === "stopped") {
          await context.power.on(node);
          return undefined;
        }
        if (found.kind === "new") return true;
        last = found.kind === "silent" ? found.reason : "it still has its configuration";
        return undefined;
      },
      {
        interval: POLL_INTERVAL_MS,
        timeout,
        signal,
        onTimeout: () =>
          new CastleError("lifecycle/timed-out", {
            message: `${node.name} was not empty within ${timeout / 1000} s after its reset: ${last}`,
            hint: "run the same command again to continue",
            details: { node: node.name },
          }),
      },
    );
  await withBootWatchdog(
    { run: context.run, node, readOrigin: () => "wiped", isUnreachable: () => isUnreachable },
    wait,
  );
}

/**
 * The node's state, or "stopped" if it shuts down meanwhile: a call to a machine that is off would only end at its
 * deadline.
 */
async function readNodeState(
  { run, clients, power }: WipeContext,
  node: CastleNode,
): Promise<NodeOwnership | "stopped"> {
  const endpoint = await clients.endpoint(node);
  const done = new AbortController();
  const signal = AbortSignal.any([run.signal, done.signal]);
  const findStopped = async () =>
    (await power.state(node)) === "stopped" ? ("stopped" as const) : undefined;
  try {
    return await Promise.race([
      queryOwnership({ endpoint, name: node.name, credentials: clients.credentials, signal }),
      tryPoll(findStopped, { interval: POLL_INTERVAL_MS, timeout: Infinity, signal }).then(known),
    ]);
  } finally {
    done.abort();
  }
}
