import { stringify } from "yaml";
import { CastleError } from "../../support/errors/castle-error.ts";
import { hasPassed, planTests, testAlerts } from "../../features/alerts/test-alerts.ts";
import { buildBackupRules } from "../../manifests/platform/monitoring/rules.ts";
import { createResult } from "../create-result.ts";
import { createClusterCommand } from "../cluster-command.ts";
import { formatTable } from "../table.ts";
import type { TestFlags } from "./alerts.ts";

/** @throws CastleError platform/no-receiver, lifecycle/not-raised, secrets/… */
export const runTests = createClusterCommand(async (context, { dryRun, timeout }: TestFlags) => {
  const { castle } = context;
  const results = dryRun ? planTests(castle) : await testAlerts(context, timeout);
  const passed = results.every(hasPassed);
  const rows = results.map(({ name, state, message }) => [name, state, message]);
  const hints = results.flatMap(({ name, hint }) => (hint === undefined ? [] : `${name}: ${hint}`));
  return createResult({
    kind: "AlertTest",
    data: { castle: castle.name, dryRun, passed, results: [...results] },
    text: [formatTable([["TEST", "RESULT", ""], ...rows]), ...(passed ? [] : [""]), ...hints].join("\n"),
    exit: passed ? 0 : 3,
  });
});

export const printRules = createClusterCommand(async (context) => {
  const { castle } = context;
  if (castle.backup.schedule === undefined) {
    throw new CastleError("command/usage", {
      message: "The rules are for scheduled backups, and castle.yaml has no backup.schedule",
      hint: "set backup.schedule and backup.metrics: true",
    });
  }
  const rules = buildBackupRules(castle);
  return createResult({
    kind: "AlertRules",
    data: { castle: castle.name, ...rules },
    text: stringify(rules, { aliasDuplicateObjects: false, lineWidth: 0 }).trimEnd(),
  });
});
