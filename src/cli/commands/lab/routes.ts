import { buildRouteMap } from "@stricli/core";
import type { CommandLine } from "../../context.ts";
import { labInfisicalCommand } from "./infisical.ts";
import { labDownCommand, labStatusCommand, labUpCommand } from "./labs.ts";
import { labLoadCommand } from "./load.ts";
import { labExecCommand, labLogsCommand, labPowerRoutes } from "./machines.ts";
import { labManifestsCommand } from "./manifests.ts";
import { labAgentCommand, labServeCommand } from "./serve.ts";
import { labSourceCommand } from "./source.ts";

export const labRoutes = buildRouteMap<string, CommandLine>({
  docs: {
    brief: "Manage the lab, a local hypervisor with a Proxmox API",
    fullDescription:
      "A lab's machines are real Talos nodes in network namespaces on this machine. Every lab has a name (hypervisor.lab.name in castle.yaml, or else the cluster's name), its own network and its own state; several labs can run side by side.",
    hideRoute: { serve: true, agent: true },
  },
  routes: {
    up: labUpCommand,
    down: labDownCommand,
    status: labStatusCommand,
    logs: labLogsCommand,
    exec: labExecCommand,
    power: labPowerRoutes,
    load: labLoadCommand,
    source: labSourceCommand,
    manifests: labManifestsCommand,
    infisical: labInfisicalCommand,
    serve: labServeCommand,
    agent: labAgentCommand,
  },
});
