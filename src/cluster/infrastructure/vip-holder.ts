import { isFailure, ignoreFailure } from "../../support/errors/failure.ts";
import type { StepResult } from "../../support/journal/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { tryPoll } from "../../support/poll.ts";
import { activeConfig } from "../../clients/talos/active-config.ts";
import { withoutVip } from "../../clients/talos/config-text.ts";
import { applyConfig } from "../../clients/talos/machine.ts";
import { holdsAddress } from "../../clients/talos/vip.ts";
import type { CastleRun } from "./castle-run.ts";
import type { NodeClients } from "./node-clients.ts";

/** Milliseconds for one node's response. */
const ANSWER_TIMEOUT_MS = 3_000;
/** Milliseconds for another control plane to take the VIP; it wins as soon as the holder resigns. */
const TAKEOVER_TIMEOUT_MS = 5_000;

type VipContext = Pick<CastleRun, "castle" | "signal">;

/** The control plane that holds the VIP; undefined: none of those that respond. */
export async function findVipHolder(
  { castle, signal }: VipContext,
  clients: NodeClients,
): Promise<CastleNode | undefined> {
  const { vip } = castle.network;
  if (vip === undefined) return undefined;
  const planes = controlPlanes(castle);
  const holds = async (node: CastleNode) =>
    holdsAddress(await clients.trusted(node), vip, { signal, deadline: ANSWER_TIMEOUT_MS });
  const held = await Promise.all(planes.map((node) => holds(node).catch(ignoreFailure)));
  return planes.find((_, index) => held[index] === true);
}

/**
 * The order in which nodes are interrupted: control planes before workers, and among them the holder of the VIP last.
 * It resigns when its machine shuts down, so the VIP moves only once, to a node that stays.
 */
export function interruptionOrder<Node extends Pick<CastleNode, "name" | "role">>(
  nodes: readonly Node[],
  holder: string | undefined,
): readonly Node[] {
  const rank = ({ name, role }: Node) => (role === "worker" ? 2 : name === holder ? 1 : 0);
  return nodes.toSorted((one, other) => rank(one) - rank(other));
}

/**
 * Makes a control plane release the VIP while its etcd still runs. After it has left etcd, it can no longer resign, and
 * the VIP is unreachable until its lease expires. Best effort: if this fails, the VIP is down for up to a minute.
 * @param stays the node remains a control plane: Talos restores its configuration, and it is then the last candidate
 */
export async function handOverVip(
  run: VipContext,
  clients: NodeClients,
  node: CastleNode,
  stays = false,
): Promise<StepResult> {
  const { signal } = run;
  if ((await findVipHolder(run, clients))?.name !== node.name) return { detail: "held by another node" };
  try {
    const client = await clients.trusted(node);
    const config = await activeConfig(client, { signal, deadline: ANSWER_TIMEOUT_MS });
    if (config === undefined) return { detail: "the node is not configured", incomplete: true };
    const mode = stays
      ? ({ mode: "TRY", tryTimeout: TAKEOVER_TIMEOUT_MS } as const)
      : ({ mode: "NO_REBOOT" } as const);
    await applyConfig(client, withoutVip(config), { ...mode, signal });
  } catch (error) {
    if (!isFailure(error)) throw error;
    return { detail: error.message, incomplete: true };
  }
  const next = await tryPoll(
    async () => {
      const holder = await findVipHolder(run, clients);
      return holder === undefined || holder.name === node.name ? undefined : holder.name;
    },
    { interval: 100, timeout: TAKEOVER_TIMEOUT_MS, signal },
  );
  return {
    detail: next === undefined ? "not taken over yet" : `held by ${next}`,
    incomplete: next === undefined,
  };
}
