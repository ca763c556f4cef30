import { CastleError } from "../../support/errors/castle-error.ts";
import { poll } from "../../support/poll.ts";
import type { TalosClient } from "./client.ts";
import { machineState } from "./stage.ts";

export interface WaitSettings {
  /** Milliseconds. */
  readonly timeout: number;
  readonly signal?: AbortSignal;
}

/**
 * Waits until a node without a configuration is ready for one. `client` must have no credentials.
 * @throws CastleError talos/not-in-maintenance at once if the node has a configuration, talos/unreachable after
 *   `timeout`, command/interrupted
 */
export async function waitForMaintenance(
  client: TalosClient,
  { timeout, signal }: WaitSettings,
): Promise<void> {
  let last = "it never responded";
  await poll(
    async () => {
      try {
        const { stage } = await machineState(client, {
          deadline: 2_000,
          ...(signal === undefined ? {} : { signal }),
        });
        last = `its stage is ${stage}`;
        return stage === "maintenance" ? stage : undefined;
      } catch (error) {
        if (!(error instanceof CastleError) || !STILL_BOOTING.has(error.code)) throw error;
        last = error.message;
        return undefined;
      }
    },
    {
      interval: 100,
      timeout,
      signal,
      onTimeout: () =>
        new CastleError("talos/unreachable", {
          message: `${client.name} did not reach maintenance mode within ${timeout} ms: ${last}`,
          hint: "check the machine's console",
        }),
    },
  );
}

/** The server starts responding before all of its calls work. */
const STILL_BOOTING: ReadonlySet<string> = new Set([
  "talos/unreachable",
  "talos/not-ready",
  "talos/unsupported",
]);
