import { defineCommand, defineRoutes } from "../define-command.ts";
import {
  nameArgument,
  changeFlags,
  type FlagValues,
  ignoreBudgetsFlag,
  machineTimeoutFlag,
  parsedFlag,
} from "../flags.ts";

const commonFlags = { ...changeFlags, ...machineTimeoutFlag } as const;

export type OperateFlags = FlagValues<typeof commonFlags>;

const host = [nameArgument("HOST", "A Proxmox host, or a physical node")] as const;

export const maintenanceRoutes = defineRoutes({
  docs: { brief: "Take a host out of service, and bring it back" },
  routes: {
    start: defineCommand({
      brief: "Drain the nodes on a host and shut them down",
      fullDescription:
        "Checks that etcd keeps its quorum without the host, and asks for confirmation if applications will stop. Moves the VIP and the ingress address, drains the nodes, and shuts their machines down. They stay off when the host restarts. The host itself is not changed.",
      positional: host,
      flags: { ...commonFlags, ...ignoreBudgetsFlag },
      loader: async () => (await import("./maintenance.run.ts")).startHostMaintenance,
    }),
    end: defineCommand({
      brief: "Start the nodes on a host, and wait until the cluster is healthy",
      positional: host,
      flags: commonFlags,
      loader: async () => (await import("./maintenance.run.ts")).endHostMaintenance,
    }),
  },
});

export const rebootCommand = defineCommand({
  brief: "Restart nodes, one at a time",
  fullDescription:
    "Checks the quorum of etcd, drains a node, restarts it, and waits for its health before the next one. A virtual machine that hangs is powered off and on.",
  positional: { kind: "array", parameter: nameArgument("NODE", "The nodes' names; by default all") },
  flags: { ...commonFlags, ...ignoreBudgetsFlag },
  loader: async () => (await import("./maintenance.run.ts")).rebootCastle,
});

/** Seconds. A node needs some of them to stop its services. */
const DEADLINE = { min: 30, max: 86_400 };

function parseDeadline(text: string): number {
  const [, number = "", unit = ""] = /^(\d{1,6})([smh]?)$/i.exec(text) ?? [];
  const seconds = Number(number) * ({ m: 60, h: 3_600 }[unit.toLowerCase()] ?? 1);
  if (seconds >= DEADLINE.min && seconds <= DEADLINE.max) return seconds * 1000;
  throw new SyntaxError(`specify ${DEADLINE.min} to ${DEADLINE.max} seconds, such as 180 or 3m`);
}

const stopFlags = {
  ...commonFlags,
  deadline: parsedFlag("SECONDS", "Time within which all machines are off", parseDeadline),
} as const;

export type StopFlags = FlagValues<typeof stopFlags>;

export const stopCommand = defineCommand({
  brief: "Shut down the whole cluster cleanly, keeping all data",
  fullDescription:
    "Stops the applications, then the workers with their storage, then the control planes. castle start brings the cluster back, and so do hosts that start its machines when they boot.\n\nWith --deadline, as in a UPS hook, it asks no question, does not wait for another command's lock, and cuts the power of the machines that are not off in time. If the cluster refuses its credentials, or the secret store cannot be read, it shuts the VMs down through Proxmox. --dry-run tests each credential.\n\nExit code 3 if it has cut the power of a machine, or if the dry run cannot confirm that every credential works.",
  flags: stopFlags,
  loader: async () => (await import("./stop.run.ts")).stopCastle,
});

export const startCommand = defineCommand({
  brief: "Start a stopped cluster, and wait until it is healthy",
  fullDescription:
    "Starts the control planes and then the workers, except those in maintenance. Unlike castle up, it applies no change from castle.yaml.",
  flags: commonFlags,
  loader: async () => (await import("./maintenance.run.ts")).startCastle,
});
