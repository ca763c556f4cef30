import { CastleError } from "../../support/errors/castle-error.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { poll } from "../../support/poll.ts";
import type { Secret } from "../../support/secret.ts";
import { stateHostname } from "../../clients/talos/adopted-config.ts";
import { TalosClient } from "../../clients/talos/client.ts";
import { applyConfig } from "../../clients/talos/machine.ts";
import { type NodeOwnership, queryOwnership } from "../../clients/talos/node-ownership.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { type BootWatch, withBootWatchdog } from "../infrastructure/boot-watchdog.ts";
import { describeConsole } from "../infrastructure/console-hint.ts";
import type { NodeClients } from "../infrastructure/node-clients.ts";
import { adviseBoot, explainForeign, type PhysicalInstaller } from "../infrastructure/physical/installer.ts";
import type { Installation } from "../infrastructure/physical/survey.ts";
import type { JoinQueue } from "./join-queue.ts";
import type { Endpoint } from "../../clients/talos/client.ts";

export type ConfigureOutcome = "new" | "already-ours";

export interface ConfigureContext {
  readonly run: BootWatch["run"] & Pick<CastleRun, "timeout">;
  readonly clients: NodeClients;
  readonly joinQueue: JoinQueue;
  readonly installer: PhysicalInstaller;
  /** Called once for each responding node, before it is configured. */
  readonly onFound?: (node: CastleNode, found: "ours" | "new") => void;
  /** Runs before an empty node gets its configuration, and may restart its machine. */
  readonly prepareEmpty?: (node: CastleNode) => Promise<void>;
  /** Whether this run is known to have created the node's machine, so that cutting its power is harmless. */
  readonly isCreated?: (node: string) => boolean;
  /** Powers on the machine of an unresponsive node if it is off. */
  readonly powerOn?: (node: CastleNode) => Promise<void>;
  /** Resolves once the node's machine runs, which may take long. The timeout counts from then. */
  readonly whenRunning?: (node: string) => Promise<void>;
}

/**
 * Ensures that one node has a configuration of this cluster. An existing one is not changed here, because running nodes
 * are updated one at a time, later.
 * @throws CastleError lifecycle/foreign-node, talos/unreachable, talos/config-rejected
 */
export async function configureNode(
  {
    run,
    clients,
    joinQueue,
    installer,
    onFound,
    prepareEmpty,
    isCreated,
    powerOn,
    whenRunning,
  }: ConfigureContext,
  node: CastleNode,
  config: Secret,
): Promise<ConfigureOutcome> {
  const { signal, timeout } = run;
  const endpoint = await clients.endpoint(node);
  const from = whenRunning?.(node.name);
  let last: NodeOwnership = { kind: "silent", reason: "not queried yet" };
  // After an interrupted run.
  const isInstalling = () => node.metal !== undefined && last.kind === "ours" && last.stage === "installing";
  const whenAnswering = <T>(act: (found: "ours" | "new") => Promise<T | undefined>): Promise<T> =>
    poll(
      async () => {
        last = await queryOwnership({ endpoint, name: node.name, credentials: clients.credentials, signal });
        switch (last.kind) {
          case "ours":
          case "new":
            return act(last.kind);
          case "stranger":
            throw foreignNodeError(node);
          case "silent":
            await powerOn?.(node);
            return undefined;
          default:
            return last satisfies never;
        }
      },
      {
        // Each query of an unresponsive machine costs both sides a TLS handshake.
        interval: 250,
        timeout,
        startAfter: from,
        signal,
        onTimeout: () => unreachableError(run, node, last),
      },
    );
  const waitForBoot = (isEmpty: () => boolean) =>
    withBootWatchdog(
      {
        run,
        node,
        readOrigin: () => (isEmpty() ? "created" : undefined),
        isUnreachable: () => last.kind === "silent",
      },
      () => whenAnswering((found) => Promise.resolve(found)),
    );
  const found = await waitForBoot(() => isCreated?.(node.name) === true);
  onFound?.(node, found);
  if (found === "ours") {
    if (isInstalling()) await installer.waitUntilInstalled(clients, node);
    if (node.role === "controlplane") joinQueue.markEstablished();
    return "already-ours";
  }
  await prepareEmpty?.(node);
  // Attaching a data disk restarts the machine.
  if (node.storage !== undefined) await waitForBoot(() => true);
  return joinQueue.join(node, async () => {
    let installation: (Installation & { readonly config: Secret }) | undefined;
    const outcome = await whenAnswering<ConfigureOutcome>(async (now) => {
      if (now === "ours") return installation === undefined ? "already-ours" : "new";
      // Every attempt uses a new survey: the machine may have restarted, and its disks have other names then.
      if (node.metal !== undefined) {
        const current = await installer.prepare(node, config).catch(ignorePassing);
        if (current === undefined) return undefined;
        installation = current;
      }
      const first = installation?.config ?? config;
      return (await applyFirstConfig(endpoint, node, first, signal)) ? "new" : undefined;
    });
    if (installation?.runsInstaller === true) await installer.waitUntilInstalled(clients, node);
    return outcome;
  });
}

/** @returns false if the node was not ready, or accepted it while its API restarted */
async function applyFirstConfig(
  endpoint: Endpoint,
  node: CastleNode,
  config: Secret,
  signal: AbortSignal,
): Promise<boolean> {
  const client = new TalosClient({ endpoint, name: node.name });
  try {
    await applyConfig(client, node.adopted ? stateHostname(config, node) : config, { signal });
    return true;
  } catch (error) {
    ignorePassing(error);
    return false;
  } finally {
    client.close();
  }
}

function ignorePassing(error: unknown): undefined {
  const passing = ["talos/unreachable", "talos/not-ready", "talos/not-in-maintenance"];
  if (error instanceof CastleError && passing.includes(error.code)) return;
  throw error;
}

function foreignNodeError(node: CastleNode): CastleError {
  return new CastleError("lifecycle/foreign-node", {
    message: `${node.name} (${node.address}) was configured with different secrets: it belongs to another cluster, or its disk is left over from an earlier one`,
    hint: `check that no other machine has this address, and run castle secrets recover if the store's file was lost, or pull it after castle rotate talos-ca; otherwise castle replace ${node.name} deletes the machine with its system disk, as castle down does for a single node`,
    ...(node.metal && explainForeign(node)),
    details: { node: node.name, address: node.address },
  });
}

function unreachableError(
  { castle, timeout }: ConfigureContext["run"],
  node: CastleNode,
  last: NodeOwnership,
): CastleError {
  const reason = last.kind === "silent" ? `: ${last.reason}` : "";
  return new CastleError("talos/unreachable", {
    message: `${node.name} (${node.address}) did not respond within ${timeout / 1000} s${reason}`,
    hint: `${node.metal ? adviseBoot(castle, node) : describeConsole(castle, node)}; castle up continues from here, and --timeout gives a slow machine more time`,
    details: { node: node.name, address: node.address },
  });
}
