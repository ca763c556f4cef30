import { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { tryPoll } from "../../support/poll.ts";
import { shutdown } from "../talos/machine.ts";
import { machineState } from "../talos/stage.ts";
import type { Guest, ShutdownResult } from "./provider.ts";

const REQUEST_TIMEOUT_MS = 5_000;
const NO_TALOSCONFIG = "castle has no talosconfig to shut it down";

/** Asks Talos to shut down without a drain. */
export async function requestShutdown(guest: Guest | undefined, signal: AbortSignal): Promise<void> {
  if (guest === undefined) throw new CastleError("talos/refused", { message: NO_TALOSCONFIG });
  await shutdown(guest.client, { signal, deadline: REQUEST_TIMEOUT_MS });
}

/** Shuts down a machine whose power cannot be read, and waits until it no longer responds. */
export async function shutDownGuest(
  guest: Guest | undefined,
  timeout: number,
  signal: AbortSignal,
): Promise<ShutdownResult> {
  if (guest === undefined) return { outcome: "failed", reason: NO_TALOSCONFIG };
  const end = performance.now() + timeout;
  const isGone = () =>
    machineState(guest.client, { signal, deadline: REQUEST_TIMEOUT_MS }).then(() => undefined, isUnreachable);
  if ((await isGone()) === true) return { outcome: "unconfirmed", reason: "it does not respond" };
  if (await requestShutdown(guest, signal).then(() => false, isRefusal))
    return { outcome: "failed", reason: "it refuses the talosconfig" };
  if ((await tryPoll(isGone, { interval: 500, timeout: end - performance.now(), signal })) === undefined)
    return { outcome: "failed", reason: `it still responds after ${Math.round(timeout / 1000)} s` };
  return { outcome: "unconfirmed", reason: "it no longer responds" };
}

/** A node that refuses castle's credentials is still running. */
function isUnreachable(error: unknown): true | undefined {
  return isRefusal(error) ? undefined : true;
}

function isRefusal(error: unknown): boolean {
  if (!isFailure(error)) throw error;
  return error.code === "talos/refused";
}
