import { basename } from "node:path";
import { type Application, type CommandContext, generateHelpTextForAllCommands } from "@stricli/core";
import { app, COMMAND_GROUPS } from "../../src/cli/app.ts";
import { listCommands, type Target } from "../../src/cli/command-line.ts";

/** Path from the repository's root. */
export const COMMANDS_PAGE = "docs/reference/commands.md";

const HEAD = `# Commands

These flags mean the same in every command that has them:

| Flag | Description |
|---|---|
| \`-f FILE\` | The cluster's configuration file, \`castle.yaml\` by default |
| \`-o json\` | Print one JSON document on standard output instead of text; each kind has a schema in [schemas/output](../schemas/output) |
| \`--yes\` | Do not ask for confirmation before deleting or overwriting |
| \`--no-color\` | Disable colors; \`CASTLE_NO_COLOR=1\` and \`NO_COLOR=1\` do the same |

You can set any flag with an environment variable prefixed with \`CASTLE_\`: \`CASTLE_FILE=lab.yaml castle status\` is
\`castle status --file lab.yaml\`, \`CASTLE_YES=1 castle down\` is \`castle down --yes\`. A flag on the command line takes precedence.
When castle suggests a command, it includes the \`-f FILE\` that you passed.

A later release can add fields to a JSON document, at any depth. The schemas allow further fields, and your scripts should
ignore those that they do not know.

\`castle help COMMAND\` shows a command's help, and \`castle version\` the version. A long command repeats its warnings in its
result, except in CI or if both output streams go to one file. Exit codes are listed in [errors.md](errors.md).

## Overview
`;

/** The page that explains a command, or all commands of a group. */
const GUIDES = new Map([
  ["castle selftest", "../tasks/selftest.md"],
  ["castle up", "../tasks/changes.md"],
  ["castle app", "../tasks/apps.md"],
  ["castle volumes", "../tasks/storage.md"],
  ["castle open", "../tasks/apps.md"],
  ["castle certs", "../tasks/certificates.md"],
  ["castle reconcile", "../tasks/gitops.md"],
  ["castle adopt", "../tutorials/adopt.md"],
  ["castle leave", "../tutorials/adopt.md"],
  ["castle reset", "../tasks/rebuild.md"],
  ["castle rebuild", "../tasks/rebuild.md"],
  ["castle replace", "../tasks/replace-node.md"],
  ["castle scale", "../tasks/scale.md"],
  ["castle shift", "../tasks/rebuild.md"],
  ["castle upgrade", "../tasks/upgrade.md"],
  ["castle backup", "../tasks/backup.md"],
  ["castle restore", "../tasks/restore-cluster.md"],
  ["castle status", "../tasks/troubleshooting.md"],
  ["castle dashboard", "../tasks/dashboard.md"],
  ["castle health", "../tasks/doctor.md"],
  ["castle doctor", "../tasks/doctor.md"],
  ["castle ghosts", "../tasks/ghosts.md"],
  ["castle events", "../tasks/troubleshooting.md"],
  ["castle login", "../tasks/secrets.md"],
  ["castle secrets", "../tasks/secrets.md"],
  ["castle secrets set", "../tasks/values.md"],
  ["castle secrets get", "../tasks/values.md"],
  ["castle publish", "../tasks/publish.md"],
  ["castle rollback", "../tasks/publish.md"],
  ["castle releases", "../tasks/publish.md"],
  ["castle backup verify", "../tasks/verify-backup.md"],
  ["castle backup prune", "../tasks/prune-backups.md"],
  ["castle backup pin", "../tasks/prune-backups.md"],
  ["castle backup move", "../tasks/backup.md"],
  ["castle backup unpin", "../tasks/prune-backups.md"],
  ["castle backup files", "../tasks/backup-files.md"],
  ["castle backup extract", "../tasks/backup-files.md"],
  ["castle volumes restore", "../tasks/restore-volume.md"],
  ["castle secrets recover", "../tasks/recover-secrets.md"],
  ["castle secrets history", "../tasks/recover-secrets.md"],
  ["castle secrets rollback", "../tasks/recover-secrets.md"],
  ["castle plan", "../tasks/changes.md"],
  ["castle diff", "../tasks/diff.md"],
  ["castle maintenance", "../tasks/maintenance.md"],
  ["castle reboot", "../tasks/maintenance.md"],
  ["castle stop", "../tasks/stop-cluster.md"],
  ["castle start", "../tasks/stop-cluster.md"],
  ["castle rotate", "../tasks/rotation.md"],
  ["castle alerts", "../tasks/alerts.md"],
  ["castle kubeconfig", "../tasks/access.md"],
  ["castle talosconfig", "../tasks/access.md"],
  ["castle lab", "lab.md"],
  ["castle parts", "lab.md"],
]);

/** Renders docs/reference/commands.md. The result only depends on the commands. */
export function renderCommandsPage(): string {
  const sections = listCommands(app.root).map(
    ({ name, command }) => `## ${name}\n\n\`\`\`text\n${formatHelp(name, command).trimEnd()}\n\`\`\`\n`,
  );
  const tables = Object.entries(COMMAND_GROUPS).map(([title, routes]) => {
    const rows = Object.entries(routes)
      .flatMap(([name, target]) => listCommands(target, `castle ${name}`))
      .map(({ name, command }) => `| ${linkTo(name)} | ${command.brief} | ${guideOf(name)} |\n`);
    return `### ${title}\n\n| Command | Description | Guide |\n|---|---|---|\n${rows.join("")}`;
  });
  return [HEAD, ...tables, ...sections].join("\n");
}

function formatHelp(name: string, root: Target): string {
  const integrations = Object.fromEntries(
    Object.entries(app.integrations).filter(([, { flag }]) => flag?.global),
  );
  const alone = { ...app, root, integrations, config: { ...app.config, name } };
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- no command runs, so the context does not matter
  return generateHelpTextForAllCommands(alone as unknown as Application<CommandContext>)[0]?.[1] ?? "";
}

function linkTo(command: string): string {
  return `[\`${command}\`](#${command.replaceAll(" ", "-")})`;
}

function guideOf(command: string): string {
  const page = GUIDES.get(command) ?? GUIDES.get(command.split(" ").slice(0, 2).join(" "));
  return page === undefined ? "" : `[${basename(page, ".md")}](${page})`;
}
