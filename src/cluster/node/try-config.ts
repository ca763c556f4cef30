import { setTimeout as delay } from "node:timers/promises";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { tryPoll } from "../../support/poll.ts";
import type { Secret } from "../../support/secret.ts";
import { type Applied, applyConfig } from "../../clients/talos/machine.ts";
import { queryOwnership } from "../../clients/talos/node-ownership.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import type { NodeClients } from "../infrastructure/node-clients.ts";

/** After this time, Talos reverts a configuration that was not confirmed. */
const TRY_TIMEOUT_MS = 45_000;
/** Leaves time for the confirmation. */
const ANSWER_TIMEOUT_MS = 25_000;

/**
 * Applies a configuration in Talos' try mode, and confirms it only if the node still accepts new connections: a
 * firewall lets the open ones continue.
 * @param settlePeriod milliseconds for the configuration to take effect
 * @throws CastleError lifecycle/not-applied
 */
export async function tryConfig(
  { run, clients }: { readonly run: CastleRun; readonly clients: NodeClients },
  node: CastleNode,
  config: Secret,
  settlePeriod: number,
): Promise<Applied> {
  const { name } = node;
  const { signal } = run;
  const client = await clients.trusted(node);
  const query = { endpoint: await clients.endpoint(node), name, credentials: clients.credentials, signal };
  const respond = async () => (await queryOwnership(query)).kind === "ours" || undefined;
  // apid restarts after some changes.
  const confirm = async () =>
    (await respond()) && applyConfig(client, config, { mode: "NO_REBOOT", signal }).catch(ignoreFailure);
  await applyConfig(client, config, { mode: "TRY", tryTimeout: TRY_TIMEOUT_MS, signal });
  await delay(settlePeriod, undefined, { signal });
  const applied = await tryPoll(confirm, { interval: 500, timeout: ANSWER_TIMEOUT_MS, signal });
  if (applied !== undefined) return applied;
  run.report({
    type: "warning",
    message: `${name} does not respond with the change; waiting for Talos to revert it`,
  });
  const isBack = await tryPoll(respond, { interval: 1_000, timeout: TRY_TIMEOUT_MS + run.timeout, signal });
  throw new CastleError("lifecycle/not-applied", {
    message: `The change cut castle off from ${name}, so it was not saved. ${isBack ? "The node runs its previous configuration again" : "The node still does not respond; a restart brings back its previous configuration"}`,
    hint: "correct castle.yaml and run castle up: a firewall must allow TCP port 50000 from this machine. The remaining nodes were not changed",
    details: { node: name, reverted: isBack === true },
  });
}
