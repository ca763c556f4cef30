import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import type { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { getNodeConfig, renderIdentity } from "../../cluster/node/identity.ts";
import { planNodeChange } from "../../cluster/node/node-change.ts";
import { restartMachine } from "../../cluster/node/restart-machine.ts";
import { poll } from "../../support/poll.ts";
import type { Secret } from "../../support/secret.ts";
import { activeConfig } from "../../clients/talos/active-config.ts";
import type { TalosClient } from "../../clients/talos/client.ts";
import { keepComponentVersions } from "../../clients/talos/component-images.ts";
import { applyConfig } from "../../clients/talos/machine.ts";
import { ignoreLostAnswer, readBootId, reboot } from "../../clients/talos/upgrade.ts";
import { removeClearPod } from "./clear-etcd-pod.ts";
import type { SurveyedNode } from "./survey-nodes.ts";
import { wipeEtcdPartition, type Wipes } from "./wipe-partition.ts";

/** The restart that makes a node, and every controller on it, forget the revisions of the former etcd. */
export interface Restart extends SurveyedNode {
  /** The configuration to boot with, if it differs from the node's. */
  readonly config?: Secret | undefined;
  readonly guestAgent?: boolean;
}

/**
 * Nodes boot with the configuration of castle.yaml, including its version of Kubernetes, which is the backup's and may
 * be older than theirs. Changes nothing.
 * @throws CastleError talos/config-rejected, talos/secrets-outdated
 */
export async function prepareRestarts(
  run: CastleRun,
  clients: NodeClients,
  nodes: readonly SurveyedNode[],
): Promise<readonly Restart[]> {
  const { signal } = run;
  const running = nodes.filter(
    ({ state, hasSwitch }) => state === "configured" || (state === "unreachable" && hasSwitch),
  );
  if (running.length === 0) return [];
  const identity = await renderIdentity(run);
  const prepare = async (surveyed: SurveyedNode): Promise<Restart> => {
    const { node, state } = surveyed;
    if (state === "unreachable") return surveyed;
    const client = await clients.trusted(node);
    const wanted = getNodeConfig(identity, node);
    const { config: changed, guestAgent } = await planNodeChange(run, clients, node, { config: wanted });
    const active = removeClearPod((await activeConfig(client, { signal })) ?? "");
    const config = keepComponentVersions(changed ?? active, wanted.reveal());
    if (config === active) return { ...surveyed, guestAgent };
    await applyConfig(client, config, { mode: "STAGED", dryRun: true, signal });
    return { ...surveyed, guestAgent, config };
  };
  return Promise.all(running.map(prepare));
}

/** Restarts all of them at once. Pods get their usual time to stop, but without an API there is no drain. */
export async function restartNodes(
  run: CastleRun,
  clients: NodeClients,
  restarts: readonly Restart[],
  wipes: Wipes,
): Promise<void> {
  const { signal, timeout } = run;
  const restart = async ({ node, config, guestAgent, hasSwitch }: Restart) => {
    const client = await clients.trusted(node);
    if (config !== undefined) await applyConfig(client, config, { mode: "STAGED", signal });
    if (wipes.has(node.name)) return wipeEtcdPartition(run, clients, node);
    if (node.role === "worker" && !hasSwitch) return beginReboot(run, client);
    return restartMachine(run, clients, node, { timeout, guestAgent });
  };
  // One failure must not leave the other machines off.
  for (const outcome of await Promise.allSettled(restarts.map(restart)))
    if (outcome.status === "rejected") throw outcome.reason;
}

/** Waits only until the worker is down, because its API may not return before etcd does. */
async function beginReboot({ signal, timeout }: CastleRun, client: TalosClient): Promise<void> {
  const before = await readBootId(client, { signal });
  await reboot(client, { signal }).catch(ignoreLostAnswer);
  const isDown = async () =>
    (await readBootId(client, { signal }).catch(ignoreFailure)) !== before || undefined;
  const onTimeout = () =>
    new CastleError("lifecycle/timed-out", {
      message: `${client.name} did not restart within ${timeout / 1000} s`,
      hint: "restart the machine, and run the same command again",
    });
  await poll(isDown, { interval: 500, timeout, signal, onTimeout });
}
