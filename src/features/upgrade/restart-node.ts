import { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { poll } from "../../support/poll.ts";
import { getVersion } from "../../clients/talos/machine.ts";
import { listServices } from "../../clients/talos/services.ts";
import { describeStage, machineState } from "../../clients/talos/stage.ts";
import { readBootId } from "../../clients/talos/upgrade.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import type { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import type { PowerControl } from "../../cluster/infrastructure/power-control.ts";
import { openApiWithout } from "../../cluster/infrastructure/direct-api.ts";
import { drainAndRestart } from "../../cluster/node/drain/take-down.ts";
import { readEtcdCrash } from "../../clients/talos/etcd-crash.ts";

export interface RestartContext {
  readonly run: CastleRun;
  readonly clients: NodeClients;
  /** Cuts the power of a machine that hangs, and starts it again. */
  readonly powerCycle: (node: CastleNode) => Promise<void>;
}

interface SystemChange {
  /** The Talos that has to run afterward; undefined: any. */
  readonly to: string | undefined;
  /**
   * Called before the drain and after it.
   * @throws CastleError if the node can no longer be restarted safely
   */
  readonly assertAllowed: () => Promise<void>;
  /** Begins the restart. */
  readonly begin: (api: KubernetesApi, bootId: string) => Promise<void>;
}

/**
 * Drains a node, restarts it with another Talos version, uncordons it, and waits for what was ready before.
 * @throws CastleError lifecycle/upgrade-failed; `isUnreachableNode` detects a node that did not come back
 */
export async function restartNode(
  context: RestartContext,
  node: CastleNode,
  { to, assertAllowed, begin }: SystemChange,
): Promise<void> {
  const { run, clients } = context;
  const { signal } = run;
  const api = await openApiWithout(run, node);
  try {
    await drainAndRestart({ run, clients, api }, { node, command: "upgrade", assertAllowed }, async () => {
      const before = await readBootId(await clients.trusted(node), { signal });
      await begin(api, before);
      await waitForRestart(context, node, { before, to });
    });
  } finally {
    api.close();
  }
}

/** A node that hangs during shutdown or boot is power-cycled once: Talos then boots the new system, or the old one. */
async function waitForRestart(
  context: RestartContext,
  node: CastleNode,
  awaited: AwaitedSystem,
): Promise<void> {
  const { run, powerCycle } = context;
  try {
    await waitForSystem(context, node, awaited);
  } catch (error) {
    if (!isUnreachableNode(error) || node.metal !== undefined) throw error;
    run.report({ type: "warning", message: `${error.message}. Power-cycling the machine` });
    await powerCycle(node);
    await waitForSystem(context, node, awaited);
  }
}

/** Skips the graceful shutdown, because the guest is hung. */
export async function powerCycle(power: PowerControl, node: CastleNode): Promise<void> {
  await power.off(node, { askGuest: () => Promise.resolve(), timeout: 0 });
  await power.on(node);
}

/** Whether the error says that a node did not come back. */
export function isUnreachableNode(error: unknown): error is CastleError {
  return error instanceof CastleError && error.details["silent"] === true;
}

interface AwaitedSystem {
  /** The id of the boot that has to end; undefined: any will do. */
  readonly before: string | undefined;
  /** Undefined: any version. */
  readonly to: string | undefined;
}

/** Waits until the node has rebooted into the wanted version and has no unmet conditions. */
export async function waitForSystem(
  { run, clients }: Pick<RestartContext, "run" | "clients">,
  node: CastleNode,
  { before, to }: AwaitedSystem,
): Promise<void> {
  const { signal } = run;
  // A node writes its disk, boots, and starts etcd and the kubelet.
  const timeout = BOOT_TIMEOUT_FACTOR * run.timeout;
  let last = "it has not restarted yet";
  await poll(
    async () => {
      try {
        const client = await clients.trusted(node);
        const settings = { signal, deadline: ANSWER_TIMEOUT_MS };
        if ((await readBootId(client, settings)) === before) return undefined;
        const [{ talos }, state] = await Promise.all([
          getVersion(client, settings),
          machineState(client, settings),
        ]);
        if (state.stage !== "running" || !state.ready) {
          const services = await listServices(client, settings);
          const isEtcdDown = services.some(({ id, health }) => id === "etcd" && health !== "healthy");
          const crash = isEtcdDown ? await readEtcdCrash(client, settings) : undefined;
          if (crash?.hasNewerData === true) throw newerDataError(node, talos, crash.message);
          last = `${describeStage(state, services)}${crash === undefined ? "" : `; etcd exits with: ${crash.message}`}`;
          return undefined;
        }
        if (to === undefined || talos === to) return true;
        throw wentBackError(node, talos, to);
      } catch (error) {
        if (!isFailure(error) || error.code === "lifecycle/upgrade-failed") throw error;
        last = error.message;
        return undefined;
      }
    },
    {
      interval: 1_000,
      timeout,
      signal,
      onTimeout: () =>
        new CastleError("lifecycle/upgrade-failed", {
          message: `${node.name} did not come back${to === undefined ? "" : ` with Talos ${to}`} within ${timeout / 1000} s: ${last}`,
          hint: node.metal
            ? PHYSICAL_HINT
            : `check its console in the hypervisor; if the machine does not come back, castle replace ${node.name} recreates it with an empty system disk`,
          details: { node: node.name, silent: true },
        }),
    },
  );
}

export const PHYSICAL_HINT =
  "look at its screen, and switch it off and on; its boot menu has the previous Talos. Then run castle upgrade again";

const BOOT_TIMEOUT_FACTOR = 2;
/** Milliseconds for a node that may be restarting. */
const ANSWER_TIMEOUT_MS = 5_000;

function newerDataError({ name }: CastleNode, talos: string, reason: string): CastleError {
  return new CastleError("lifecycle/upgrade-failed", {
    message: `${name} runs Talos ${talos}, whose etcd cannot open the data of a newer one: ${reason}`,
    hint: "castle upgrade returns it to the newer Talos; the data is intact",
    details: { node: name },
  });
}

function wentBackError({ name, address }: CastleNode, from: string, to: string): CastleError {
  return new CastleError("lifecycle/upgrade-failed", {
    message: `${name} restarted with Talos ${from} again: ${to} did not boot, and Talos rolled back automatically`,
    hint: `castle talosctl -- -n ${address} dmesg; no other node was changed`,
    details: { node: name },
  });
}
