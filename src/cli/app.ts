import { buildApplication, run, text_en } from "@stricli/core";
import { splitWords } from "./command-line.ts";
import type { CommandLine } from "./context.ts";
import type { CastleError } from "../support/errors/castle-error.ts";
import { describeVersion } from "../support/castle-version.ts";
import { kubeconfigCommand, talosconfigCommand } from "./commands/access.ts";
import { alertsRoutes } from "./commands/alerts.ts";
import { adoptCommand, leaveCommand } from "./commands/adopt.ts";
import { appRoutes } from "./commands/apps.ts";
import { backupRoutes } from "./commands/backup.ts";
import { certsCommand } from "./commands/certs.ts";
import { completionCommand } from "./commands/completion.ts";
import { dashboardCommand } from "./commands/dashboard.ts";
import { diffCommand } from "./commands/diff.ts";
import { doctorCommand } from "./commands/doctor.ts";
import { downCommand } from "./commands/down.ts";
import { eventsCommand } from "./commands/events.ts";
import { ghostsCommand } from "./commands/ghosts.ts";
import { healthCommand } from "./commands/health.ts";
import { initCommand } from "./commands/init.ts";
import { labRoutes } from "./commands/lab/routes.ts";
import { loginCommand } from "./commands/login.ts";
import { maintenanceRoutes, rebootCommand, startCommand, stopCommand } from "./commands/maintenance.ts";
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
import { rotateCommand } from "./commands/rotate.ts";
import { secretsRoutes } from "./commands/secrets.ts";
import { selftestCommand } from "./commands/selftest.ts";
import { statusCommand } from "./commands/status.ts";
import { kubectlCommand, talosctlCommand } from "./commands/tools.ts";
import { upCommand } from "./commands/up.ts";
import { upgradeCommand } from "./commands/upgrade.ts";
import { validateCommand } from "./commands/validate.ts";
import { volumesRoutes } from "./commands/volumes.ts";
import { buildGroupedRoutes, type CommandGroups } from "./help.ts";

export const COMMAND_GROUPS: CommandGroups = {
  "Getting started": {
    init: initCommand,
    up: upCommand,
    status: statusCommand,
    app: appRoutes,
    down: downCommand,
  },
  "Applications and sites": {
    open: openCommand,
    publish: publishCommand,
    releases: releasesCommand,
    rollback: rollbackCommand,
    reconcile: reconcileCommand,
  },
  Configuration: {
    validate: validateCommand,
    plan: planCommand,
    diff: diffCommand,
    render: renderCommand,
    secrets: secretsRoutes,
    certs: certsCommand,
  },
  "Cluster management": {
    adopt: adoptCommand,
    scale: scaleCommand,
    upgrade: upgradeCommand,
    replace: replaceCommand,
    shift: shiftCommand,
    reset: resetCommand,
    rebuild: rebuildCommand,
    leave: leaveCommand,
  },
  Maintenance: {
    maintenance: maintenanceRoutes,
    reboot: rebootCommand,
    stop: stopCommand,
    start: startCommand,
    rotate: rotateCommand,
  },
  "Backups and storage": {
    backup: backupRoutes,
    restore: restoreCommand,
    volumes: volumesRoutes,
  },
  Troubleshooting: {
    dashboard: dashboardCommand,
    health: healthCommand,
    doctor: doctorCommand,
    alerts: alertsRoutes,
    events: eventsCommand,
    ghosts: ghostsCommand,
    selftest: selftestCommand,
  },
  "Cluster access": {
    kubectl: kubectlCommand,
    talosctl: talosctlCommand,
    kubeconfig: kubeconfigCommand,
    talosconfig: talosconfigCommand,
    login: loginCommand,
  },
  "Local setup": {
    lab: labRoutes,
    parts: partsRoutes,
    completion: completionCommand,
  },
};

const root = buildGroupedRoutes(
  "castle creates and manages Talos Kubernetes clusters on Proxmox or locally.",
  COMMAND_GROUPS,
);

/** stricli would print its own text for an error, so it is thrown for `runWords`. */
function rethrow(error: unknown): never {
  throw error;
}

export const app = buildApplication(root, {
  name: "castle",
  versionInfo: { currentVersion: describeVersion() },
  scanner: { caseStyle: "allow-kebab-for-camel", allowArgumentEscapeSequence: true },
  documentation: { disableAnsiColor: false },
  localization: {
    text: {
      ...text_en,
      noCommandRegisteredForInput: rethrow,
      exceptionWhileParsingArguments: rethrow,
    },
  },
});

/** Runs the command, or prints why it cannot run. */
export async function runWords(
  context: CommandLine,
  words: readonly string[],
  refusal?: CastleError,
): Promise<void> {
  const explain = async (cause: unknown) =>
    (await import("./usage-error.ts")).toUsageError(root, words, cause);
  const error = refusal ?? (await run(app, words, { ...context, runWords }).catch(explain));
  if (error === undefined) return;
  const wantsJson = /(^| )(-o|--output)[ =]json( |$)/.test(splitWords(words).own.join(" "));
  (await import("./output.ts")).printError(context, wantsJson ? "json" : "text", error);
}
