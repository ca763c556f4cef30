import { LAST_PHASE } from "./shutdown-tracker.ts";
import type { Exit } from "./machine.ts";

/**
 * Exit codes of a container whose init called reboot(2): the kernel ends the init of a pid namespace with SIGINT for
 * power-off and halt and with SIGHUP for a restart (reboot(2), "Behavior inside PID namespaces"); runc adds 128.
 */
const POWER_OFF_EXIT_CODE = 130;
const RESTART_EXIT_CODE = 129;

/** What machined writes when it begins a sequence, for example `[talos] reset sequence: 2 phase(s)`. */
const SEQUENCE = /\b(\w+) sequence: \d+ phase\(s\)/g;

/**
 * Why a machine's init ended. In container mode machined runs Reset as "stop everything, power off" and wipes nothing,
 * so only its console distinguishes a Reset from a shutdown. The request's `reboot` flag and wipe options are not
 * written anywhere that a hypervisor sees: `reboot` is false, and a client that wants a restart has to power the
 * machine on.
 *
 * @param exitCode of the container; undefined if it was lost
 * @param output the console since the machine was powered on
 * @returns undefined if the machine left no trace of its end, as after a restart of the host
 */
export function findExitCause(exitCode: number | undefined, output: string): Exit | undefined {
  const started = [...output.matchAll(SEQUENCE)].at(-1);
  const sequence = started?.[1];
  const code = exitCode ?? findRequestedExitCode(output.slice(started?.index ?? output.length));
  switch (code) {
    case undefined:
      return undefined;
    case POWER_OFF_EXIT_CODE:
      return sequence === "reset" ? { kind: "reset", reboot: false } : { kind: "shut-down" };
    case RESTART_EXIT_CODE:
      return { kind: "reboot-requested" };
    default:
      return { kind: "crashed", detail: `init exited with code ${code}; ${describeLastLines(output)}` };
  }
}

function findRequestedExitCode(sinceSequence: string): number | undefined {
  const phase = LAST_PHASE.exec(sinceSequence)?.[1];
  if (phase === undefined) return undefined;
  return phase === "reboot" ? RESTART_EXIT_CODE : POWER_OFF_EXIT_CODE;
}

function describeLastLines(output: string): string {
  const lines = output.trimEnd().split("\n").slice(-3).join(" | ");
  return lines === "" ? "its console is empty" : `its console ends with: ${lines}`;
}
