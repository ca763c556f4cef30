import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import type { LabControl } from "../../lab/daemon/control-client.ts";
import { tryPoll } from "../../support/poll.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";

/**
 * Aborts the work as soon as the console of one of the cluster's nodes shows a fatal error. Proxmox keeps no log of a
 * console, so only a lab is watched.
 * @throws CastleError machine/crashed
 */
export async function watchConsoles<T>(run: CastleRun, work: (run: CastleRun) => Promise<T>): Promise<T> {
  const { lab } = run.infrastructure;
  if (lab === undefined) return work(run);
  const crashed = new AbortController();
  const done = new AbortController();
  waitForCrash({ ...run, signal: done.signal }, lab).catch((error: unknown) => {
    if (!done.signal.aborted) crashed.abort(error);
  });
  try {
    return await work({ ...run, signal: AbortSignal.any([run.signal, crashed.signal]) });
  } catch (error) {
    crashed.signal.throwIfAborted();
    throw error;
  } finally {
    done.abort();
  }
}

async function waitForCrash({ castle, signal }: CastleRun, lab: LabControl): Promise<void> {
  // A machine that was off at the start gets another try: its error is from an earlier boot.
  let stillOff = castle.nodes.map(({ vmid }) => vmid);
  const check = async () => {
    // The work reports a daemon that does not respond.
    const answer = await lab.call("crashes", {}).catch(ignoreFailure);
    if (answer === undefined) return;
    const own = answer.machines.filter(({ vmid }) => castle.nodes.some((node) => node.vmid === vmid));
    stillOff = stillOff.filter((id) => own.some(({ vmid, state }) => vmid === id && state === "stopped"));
    const crash = own.find(({ vmid }) => !stillOff.includes(vmid));
    if (crash === undefined) return;
    const { name, error } = crash;
    throw new CastleError("machine/crashed", {
      message: `Talos failed on ${name}. Its console shows: ${error}`,
      hint: `castle lab logs ${name} shows the whole console; to try again, run castle lab power cut ${name} and castle up`,
      details: { node: name },
    });
  };
  await tryPoll(check, { interval: 1000, maxInterval: 5000, timeout: Number.POSITIVE_INFINITY, signal });
}
