import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import type { CastleContext, HostContext } from "../../cluster/context/context.ts";
import { readBareSpec } from "../../cluster/config/spec-file.ts";
import { castleHome } from "../../cluster/infrastructure/home.ts";
import { homeOf } from "../../formats/home/paths.ts";
import { describeVersion } from "../../support/castle-version.ts";
import type { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreMissingFile } from "../../support/errors/failure.ts";
import type { StepEvent } from "../../support/journal/step.ts";
import { parseJson } from "../../support/json.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import { ReportStep, FailureRecord } from "../../formats/home/failure-record.ts";

/** Like usage errors, these must not replace the failure that the user wants to report. */
const NOT_RECORDED = /^(?:command\/interrupted|lifecycle\/needs-yes)$/;
/** Only these create `.castle/` for a cluster that does not exist yet. */
const ALWAYS_RECORDED = /^(?:infra|talos|kubernetes)\/|^command\/unexpected$/;

export interface FailedCommand {
  readonly error: CastleError;
  readonly events: readonly StepEvent[];
  readonly requests: readonly string[];
}

/** Replaces the last failure of the cluster in `file`. @returns false if the error is not worth a report */
export async function recordFailure(
  context: HostContext,
  file: string,
  failed: FailedCommand,
): Promise<boolean> {
  const { code, exitCode, message, hint, cause } = failed.error;
  if (exitCode === 2 || NOT_RECORDED.test(code)) return false;
  const { castle, folder } = await readBareSpec(context, file);
  if (!ALWAYS_RECORDED.test(code) && !existsSync(homeOf(folder, castle.name).folder)) return false;
  // The words for another program, and the values of NAME=VALUE, may be secrets.
  const command = (context.args ?? [])
    .map((word) => word.replace(/^((?:--[\w-]+=)?[^-=][^=]*=).*/s, "$1***"))
    .join(" ")
    .replace(/ -- .*/s, " -- …");
  const summary = [
    `$ castle ${command}`,
    `✗ ${message} [${code}]`,
    hint === undefined ? "" : `→ ${hint}`,
    code === "command/unexpected" && cause instanceof Error ? cause.stack : "",
    `Failed at ${context.now().toISOString()} with castle ${describeVersion()}, Talos ${castle.talos.version}, and Kubernetes ${castle.kubernetes.version}`,
  ].join("\n");
  const record = { summary, requests: failed.requests, steps: summarizeSteps(failed.events) };
  await writeFileAtomic((await castleHome(folder, castle.name)).failure, JSON.stringify(record));
  return true;
}

/** A step that is incomplete counts as failed. */
export function summarizeSteps(events: readonly StepEvent[]): readonly ReportStep[] {
  const titles = new Map(events.flatMap((event) => ("title" in event ? [[event.id, event.title]] : [])));
  return events.flatMap((event): ReportStep | [] => {
    if (event.type === "skipped")
      return { name: event.title, result: "skipped", seconds: 0, note: event.reason };
    if (!("milliseconds" in event)) return [];
    const step = { name: titles.get(event.id) ?? event.id, seconds: event.milliseconds / 1000 };
    if (event.type === "failed") return { ...step, result: "failed", note: event.error };
    return { ...step, result: event.incomplete === true ? "failed" : "passed", note: event.detail };
  });
}

/** Undefined: there is no readable record. */
export async function readFailure({ castle, folder }: CastleContext): Promise<FailureRecord | undefined> {
  const text = await readFile(homeOf(folder, castle.name).failure, "utf8").catch(ignoreMissingFile);
  return FailureRecord.safeParse(parseJson(text ?? "")).data;
}
