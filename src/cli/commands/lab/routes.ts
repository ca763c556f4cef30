import { defineCommand, defineRoutes } from "../../define-command.ts";
import { argument, clusterFlags, dryRunFlag, parseWholeNumber, textFlag } from "../../flags.ts";
import { labDownCommand, labStatusCommand, labUpCommand } from "./labs.ts";
import { labExecCommand, labLogsCommand, labPowerRoutes } from "./machines.ts";
import { labSourceCommand } from "./source.ts";

const labLoadCommand = defineCommand({
  brief: "Load images from an OCI or docker save archive",
  fullDescription:
    "Pods can then use the images under the names in the archive, even without internet access. The images stay until the lab is removed. The archive may be compressed with gzip.",
  positional: [argument("FILE", "The archive, or - for standard input")],
  flags: {
    ...clusterFlags,
    ...dryRunFlag,
    as: textFlag("IMAGE", "Load the archive's only image under this name"),
  },
  loader: async () => (await import("./load.run.ts")).runLoad,
});

const labManifestsCommand = defineCommand({
  brief: "Clone the GitOps repository from the lab's Git server",
  fullDescription:
    "Clones the repository that Flux syncs from and sets up credentials, so that git pull and git push work. Put your changes in the overrides folder; castle reconcile applies them immediately. An existing clone keeps its content, and its remote is updated if the lab was recreated.",
  positional: [argument("FOLDER", "Folder for the clone")],
  flags: clusterFlags,
  loader: async () => (await import("./manifests.run.ts")).runClone,
});

const labInfisicalCommand = defineCommand({
  brief: "Run a mock Infisical server until interrupted",
  fullDescription:
    "Serves the subset of the Infisical API that castle uses on 127.0.0.1, so that you can try secrets: {infisical: …} without a real Infisical. It is independent of any lab, because secrets must outlive the cluster. They are stored in castle's state folder (mode 0600) and survive a restart.",
  flags: {
    port: {
      kind: "parsed",
      parse: parseWholeNumber,
      brief: "Port on 127.0.0.1; 0 selects a free port",
      default: "8480",
    },
  },
  loader: async () => (await import("./infisical.run.ts")).serveInfisicalStandIn,
});

/** The daemon itself; `lab up` starts it. */
const labServeCommand = defineCommand({
  brief: "Run a lab's daemon in the foreground",
  positional: [argument("LAB", "The lab's name")],
  loader: async () => (await import("./serve.run.ts")).serveLab,
});

/** The process inside the LAN; the daemon starts it. */
const labAgentCommand = defineCommand({
  brief: "Run a lab's agent inside its LAN",
  positional: [argument("OPTIONS", "Options as JSON")],
  loader: async () => (await import("./serve.run.ts")).serveAgent,
});

export const labRoutes = defineRoutes({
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
