import { buildApplication, buildRouteMap } from "@stricli/core";
import manifest from "../../package.json" with { type: "json" };
import { kubeconfigCommand, talosconfigCommand } from "./commands/access.ts";
import { appRoutes, appsCommand } from "./commands/apps.ts";
import { backupCommand, backupsCommand } from "./commands/backup.ts";
import { certsCommand } from "./commands/certs.ts";
import { completionCommand } from "./commands/completion.ts";
import { dashboardCommand } from "./commands/dashboard.ts";
import { doctorCommand } from "./commands/doctor.ts";
import { downCommand } from "./commands/down.ts";
import { eventsCommand } from "./commands/events.ts";
import { ghostsCommand } from "./commands/ghosts.ts";
import { healthCommand } from "./commands/health.ts";
import { initCommand } from "./commands/init.ts";
import { labRoutes } from "./commands/lab/routes.ts";
import { loginCommand } from "./commands/login.ts";
import {
  rebuildCommand,
  replaceCommand,
  resetCommand,
  scaleCommand,
  shiftCommand,
} from "./commands/nodes.ts";
import { openCommand } from "./commands/open.ts";
import { partsRoutes } from "./commands/parts.ts";
import { planCommand } from "./commands/plan.ts";
import { publishCommand, releasesCommand, rollbackCommand } from "./commands/publish.ts";
import { reconcileCommand } from "./commands/reconcile.ts";
import { renderCommand } from "./commands/render.ts";
import { restoreCommand } from "./commands/restore.ts";
import { secretsRoutes } from "./commands/secrets.ts";
import { statusCommand } from "./commands/status.ts";
import { kubectlCommand, talosctlCommand } from "./commands/tools.ts";
import { upCommand } from "./commands/up.ts";
import { upgradeCommand } from "./commands/upgrade.ts";
import { validateCommand } from "./commands/validate.ts";
import { volumesRoutes } from "./commands/volumes.ts";
import type { CommandLine } from "./context.ts";

const root = buildRouteMap<string, CommandLine>({
  docs: {
    brief: "Raises a highly available Talos Kubernetes cluster on Proxmox from one typed file",
  },
  routes: {
    init: initCommand,
    validate: validateCommand,
    plan: planCommand,
    up: upCommand,
    reconcile: reconcileCommand,
    app: appRoutes,
    apps: appsCommand,
    open: openCommand,
    down: downCommand,
    reset: resetCommand,
    rebuild: rebuildCommand,
    replace: replaceCommand,
    scale: scaleCommand,
    shift: shiftCommand,
    upgrade: upgradeCommand,
    volumes: volumesRoutes,
    backup: backupCommand,
    backups: backupsCommand,
    restore: restoreCommand,
    status: statusCommand,
    dashboard: dashboardCommand,
    health: healthCommand,
    doctor: doctorCommand,
    ghosts: ghostsCommand,
    events: eventsCommand,
    login: loginCommand,
    secrets: secretsRoutes,
    certs: certsCommand,
    kubeconfig: kubeconfigCommand,
    talosconfig: talosconfigCommand,
    kubectl: kubectlCommand,
    talosctl: talosctlCommand,
    publish: publishCommand,
    rollback: rollbackCommand,
    releases: releasesCommand,
    render: renderCommand,
    lab: labRoutes,
    parts: partsRoutes,
    completion: completionCommand,
  },
});

export const app = buildApplication(root, {
  name: "castle",
  versionInfo: { currentVersion: manifest.version },
  scanner: { caseStyle: "allow-kebab-for-camel", allowArgumentEscapeSequence: true },
  documentation: { disableAnsiColor: false },
});
