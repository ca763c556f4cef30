import { buildCommand, buildRouteMap } from "@stricli/core";
import type { CommandLine } from "../../context.ts";
import { aliases, fileFlag, type FlagValues, outputFlag, switchFlag } from "../../flags.ts";

const node = { parse: String, brief: "A machine's name or VM ID", placeholder: "NODE" } as const;
const nodeParameter = { kind: "tuple", parameters: [node] } as const;

const logFlags = {
  ...fileFlag,
  ...outputFlag,
  follow: switchFlag("Print new output until interrupted"),
} as const;

export type LogFlags = FlagValues<typeof logFlags>;

export const labLogsCommand = buildCommand({
  docs: {
    brief: "Print a machine's console output since its last power-on",
    fullDescription: "Also works for a machine that is off, and for a lab that is down with its disks kept.",
  },
  parameters: {
    flags: logFlags,
    aliases,
    positional: nodeParameter,
  },
  loader: async () => (await import("./machines.run.ts")).printConsole,
});

const execFlags = {
  ...fileFlag,
  network: switchFlag("Run a program from this host in the machine's network"),
} as const;

export type ExecFlags = FlagValues<typeof execFlags>;

export const labExecCommand = buildCommand({
  docs: {
    brief: "Run a program inside a machine: castle lab exec NODE -- CMD",
    fullDescription:
      "A Talos node has no shell, only its own programs. With --network, a program from this host runs in the machine's network: castle lab exec --network NODE -- ip address. castle exits with the program's exit code.",
  },
  parameters: {
    flags: execFlags,
    aliases: { f: "file" },
    positional: {
      kind: "array",
      minimum: 1,
      parameter: { parse: String, brief: "NODE, and the command after --", placeholder: "NODE CMD" },
    },
  },
  loader: async () => (await import("./machines.run.ts")).execInMachine,
});

const power = { flags: { ...fileFlag, ...outputFlag }, aliases, positional: nodeParameter } as const;

const powerOnCommand = buildCommand({
  docs: { brief: "Power a machine on" },
  parameters: power,
  loader: async () => (await import("./machines.run.ts")).powerOn,
});

const powerOffCommand = buildCommand({
  docs: { brief: "Shut down a machine, and cut its power after 60 s" },
  parameters: power,
  loader: async () => (await import("./machines.run.ts")).powerOff,
});

const cutPowerCommand = buildCommand({
  docs: { brief: "Cut a machine's power immediately; its disks are kept" },
  parameters: power,
  loader: async () => (await import("./machines.run.ts")).cutPower,
});

export const labPowerRoutes = buildRouteMap<string, CommandLine>({
  docs: { brief: "Switch a machine on or off, or cut its power" },
  routes: {
    on: powerOnCommand,
    off: powerOffCommand,
    cut: cutPowerCommand,
  },
});
