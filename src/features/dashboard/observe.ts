import type { Readings } from "./readings.ts";
import type { Fact } from "../../formats/home/dashboard-history.ts";
import { subjectOf } from "./facts.ts";
import { lineOf } from "./samples.ts";
import type { CheckResult } from "../../cluster/examination/documents.ts";

export type Source = Exclude<keyof Readings, "powerSince">;

/** Extracts the facts for the history from a source's latest reading. */
export function observeFacts(
  source: Source,
  readings: Readings,
  { known, now }: { readonly known: readonly Fact[]; readonly now: Date },
): readonly Fact[] {
  const at = now.toISOString();
  if (source === "status") return observeStatus(readings, now);
  if (source === "health") return observeHealth(readings, known, now);
  if (source === "machines") {
    return [...(readings.machines.value ?? [])]
      .filter(([, { power }]) => power !== "unknown")
      .map(([object, { power }]) => ({ at, kind: "power", object, value: power }));
  }
  if (source !== "boots") return [];
  return [...(readings.boots.value ?? [])].map(([object, booted]) => ({
    at: booted.toISOString(),
    kind: "boot",
    object,
    value: "booted",
  }));
}

function observeStatus({ status, runs }: Readings, now: Date): readonly Fact[] {
  if (status.value === undefined) return [];
  const at = now.toISOString();
  const { etcd, vip, kubernetes } = status.value;
  const { leader } = etcd;
  const { holder } = vip;
  const facts: Fact[] = [];
  if (leader !== undefined) facts.push({ at, kind: "leader", object: "etcd", value: leader });
  if (holder !== undefined) facts.push({ at, kind: "vip", object: vip.address, value: holder });
  if (kubernetes !== undefined) facts.push({ at, kind: "api", object: "kubernetes", value: "answers" });
  else if (isCalm(runs.value, now)) facts.push({ at, kind: "api", object: "kubernetes", value: "silent" });
  return facts;
}

function observeHealth({ health, runs }: Readings, known: readonly Fact[], now: Date): readonly Fact[] {
  const at = now.toISOString();
  const { checks = [], releases = new Map<string, string>() } = health.value ?? {};
  const found = checks.flatMap(({ id: check, findings }) =>
    findings.map(
      ({ severity, object, message: text }): Fact => ({
        at,
        kind: "finding",
        object,
        value: severity,
        text,
        check,
      }),
    ),
  );
  return [
    ...[...releases].map(([object, value]): Fact => ({ at, kind: "release", object, value })),
    ...(isCalm(runs.value, now) ? found : []),
    ...findGone(known, found, checks).map((fact) => ({ ...fact, at, value: "" })),
  ];
}

/** The time that a full poll may take. Its results may still reflect a run that has just ended. */
const LOOK_MS = 15_000;

/** Most problems during a run are caused by it and disappear when it ends. */
function isCalm(runs: Readings["runs"]["value"] = [], now: Date): boolean {
  return runs.every(
    ({ state, ended }) =>
      state !== "running" && (ended === undefined || now.getTime() - Date.parse(ended) > LOOK_MS),
  );
}

/** Finds earlier findings that their check no longer reports. Checks without a result are ignored. */
function findGone(known: readonly Fact[], found: readonly Fact[], checks: readonly CheckResult[]): Fact[] {
  const open = new Map<string, Fact>();
  for (const fact of known) {
    if (fact.kind !== "finding") continue;
    if (fact.value === "") open.delete(subjectOf(fact));
    else open.set(subjectOf(fact), fact);
  }
  for (const fact of found) open.delete(subjectOf(fact));
  const unreachable = new Set(checks.flatMap(({ id, verdict }) => (verdict === "unknown" ? [id] : [])));
  return [...open.values()].filter(({ check = "" }) => !unreachable.has(check));
}

/** Extracts the chart values from a source's latest reading. */
export function measure(source: Source, { machines, pages }: Readings): Readonly<Record<string, number>> {
  if (source === "machines") {
    return Object.fromEntries(
      [...(machines.value ?? [])].flatMap(([name, { power, load }]) =>
        load === undefined || power !== "running"
          ? []
          : [
              [lineOf("cpu", name), load.processors],
              [lineOf("memory", name), load.totalMemory === 0 ? 0 : load.memory / load.totalMemory],
            ],
      ),
    );
  }
  if (source !== "pages") return {};
  return Object.fromEntries(
    [...(pages.value ?? [])].flatMap(([name, { page }]) =>
      page.milliseconds === undefined ? [] : [[lineOf("answer", name), page.milliseconds / 1_000]],
    ),
  );
}
