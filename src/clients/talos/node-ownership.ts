import { CastleError } from "../../support/errors/castle-error.ts";
import { tryPoll } from "../../support/poll.ts";
import { type CallSettings, TalosClient, type TalosClientOptions } from "./client.ts";
import type { MachineStage } from "./kinds.ts";
import { machineState, type MachineState } from "./stage.ts";
import type { Credentials } from "./talosconfig.ts";

/** The owner of a machine, found out without changing anything. */
export type NodeOwnership =
  /** It has this cluster's secrets. */
  | { readonly kind: "ours"; readonly stage: MachineStage; readonly ready: boolean }
  /** It has no configuration and waits for one. */
  | { readonly kind: "new" }
  /** It has a configuration with other secrets. */
  | { readonly kind: "stranger" }
  /** It does not respond, or not yet. */
  | { readonly kind: "silent"; readonly reason: string };

export interface OwnershipQuery
  extends Omit<TalosClientOptions, "credentials">,
    Pick<CallSettings, "deadline" | "signal"> {
  readonly credentials: Credentials;
}

/** @throws CastleError command/interrupted, talos/malformed, talos/call-failed */
export async function queryOwnership({
  credentials,
  deadline,
  signal,
  ...options
}: OwnershipQuery): Promise<NodeOwnership> {
  const settings = { deadline: deadline ?? 3_000, ...(signal === undefined ? {} : { signal }) };
  const trusted = await queryStage(new TalosClient({ ...options, credentials }), settings);
  if (!(trusted instanceof CastleError)) return { kind: "ours", stage: trusted.stage, ready: trusted.ready };
  // A node whose clock is wrong, as before it has synchronized, is not foreign.
  if (trusted.code !== "talos/refused" || trusted.details["isExpired"] === true)
    return { kind: "silent", reason: trusted.message };
  // A foreign node and one in maintenance mode both refuse the credentials; only the latter accepts clients without a
  // certificate.
  return queryMaintenance(options, settings);
}

/** Without credentials, every machine that has a configuration is a stranger. */
export async function queryMaintenance(
  options: Omit<TalosClientOptions, "credentials">,
  settings: CallSettings,
): Promise<Exclude<NodeOwnership, { readonly kind: "ours" }>> {
  const untrusted = await queryStage(new TalosClient(options), settings);
  if (!(untrusted instanceof CastleError)) return { kind: "new" };
  return untrusted.code === "talos/not-in-maintenance"
    ? { kind: "stranger" }
    : { kind: "silent", reason: untrusted.message };
}

/**
 * Like `queryOwnership`, but retries an unresponsive machine, which may only be busy.
 * @param timeout milliseconds, after which one last attempt is made
 */
export async function queryOwnershipWithRetry(
  query: OwnershipQuery,
  timeout: number,
): Promise<NodeOwnership> {
  const ownership = await tryPoll(
    async () => {
      const found = await queryOwnership(query);
      return found.kind === "silent" ? undefined : found;
    },
    { interval: 500, timeout, signal: query.signal },
  );
  return ownership ?? queryOwnership(query);
}

const REFUSALS: ReadonlySet<string> = new Set([
  "talos/not-in-maintenance",
  "talos/not-ready",
  "talos/refused",
  "talos/unreachable",
  "talos/unsupported",
]);

/** @returns the error if the node refuses or does not respond */
async function queryStage(client: TalosClient, settings: CallSettings): Promise<MachineState | CastleError> {
  try {
    return await machineState(client, settings);
  } catch (error) {
    if (error instanceof CastleError && REFUSALS.has(error.code)) return error;
    throw error;
  } finally {
    client.close();
  }
}
