import { defineCommand, defineRoutes } from "../../define-command.ts";
import { argument, nameArgument, clusterFlags, fileFlag, type FlagValues, switchFlag } from "../../flags.ts";
import type { PowerAction } from "../../../features/lab/machines.ts";

const node = nameArgument("NODE", "A machine's name or VM ID");

const logFlags = { ...clusterFlags, follow: switchFlag("Print new output until interrupted") } as const;

export type LogFlags = FlagValues<typeof logFlags>;

export const labLogsCommand = defineCommand({
  brief: "Print a machine's console output since its last power-on",
  fullDescription: "Also works for a machine that is off, and for a lab that is down with its disks kept.",
  positional: [node],
  flags: logFlags,
  loader: async () => (await import("./machines.run.ts")).printConsole,
});

const execFlags = {
  ...fileFlag,
  network: switchFlag("Run a program from this host in the machine's network"),
} as const;

export type ExecFlags = FlagValues<typeof execFlags>;

export const labExecCommand = defineCommand({
  brief: "Run a program inside a machine: castle lab exec NODE -- CMD",
  fullDescription:
    "A Talos node has no shell, only its own programs. With --network, a program from this host runs in the machine's network: castle lab exec --network NODE -- ip address. castle exits with the program's exit code.",
  positional: {
    kind: "array",
    minimum: 1,
    parameter: argument("NODE CMD", "NODE, and the command after --"),
  },
  flags: execFlags,
  loader: async () => (await import("./machines.run.ts")).execInMachine,
});

function buildPowerCommand(action: PowerAction, brief: string) {
  return defineCommand({
    brief,
    positional: [node],
    flags: clusterFlags,
    loader: async () => (await import("./machines.run.ts")).switchPower(action),
  });
}

export const labPowerRoutes = defineRoutes({
  docs: { brief: "Switch a machine on or off, or cut its power" },
  routes: {
    on: buildPowerCommand("on", "Power a machine on"),
    off: buildPowerCommand("off", "Shut down a machine, and cut its power after 60 s"),
    cut: buildPowerCommand("cut", "Cut a machine's power immediately; its disks are kept"),
  },
});
