import { z } from "zod";
import type { Server } from "./servers.ts";
import type { TestResult } from "./documents.ts";

const rulesShape = z.object({
  data: z.object({ groups: z.array(z.object({ rules: z.array(z.object({ query: z.string() })) })) }),
});
const queryShape = z.object({ data: z.object({ result: z.array(z.unknown()) }) });
const targetsShape = z.object({
  data: z.object({ activeAlertmanagers: z.array(z.object({ url: z.string() })) }),
});

const METRIC = "castle_backup_failed";

/**
 * Checks that Prometheus would turn a failed backup into an alert, and has an Alertmanager for it.
 * @returns why not, or the hosts of its Alertmanagers
 * @throws CastleError kubernetes/…
 */
export async function checkPrometheus(
  server: Server,
  hasSchedule: boolean,
): Promise<{ readonly problem?: string; readonly hosts: readonly string[] }> {
  const { activeAlertmanagers } = targetsShape.parse(await server.call("/api/v1/alertmanagers")).data;
  const hosts = activeAlertmanagers.map(({ url }) => URL.parse(url)?.hostname ?? "");
  if (hasSchedule) {
    const { groups } = rulesShape.parse(
      await server.call("/api/v1/rules?type=alert&rule_name[]=BackupFailed"),
    ).data;
    if (!groups.some(({ rules }) => rules.some(({ query }) => query.includes(METRIC))))
      return { hosts, problem: "lacks the rules for backups" };
    if (queryShape.parse(await server.call(`/api/v1/query?query=${METRIC}`)).data.result.length === 0)
      return { hosts, problem: "does not scrape the metrics of backups" };
  }
  return hosts.length === 0 ? { hosts, problem: "sends its alerts to no Alertmanager" } : { hosts };
}

export function describePrometheus(name: string, id: string, problem: string | undefined): TestResult {
  if (problem === undefined) return { name, state: "ready", message: `${id} is ready to send alerts` };
  const hint = "run castle up, read its warnings, and allow Prometheus a minute to load changes";
  return { name, state: "failed", message: `${id} ${problem}`, hint };
}
