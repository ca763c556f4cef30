import { median } from "./median.ts";
import type { Measurement, Section } from "./section.ts";
import { API_VERSION } from "../src/formats/kubernetes-keys.ts";

export interface Answer {
  readonly section: Section;
  readonly measured: readonly Measurement[];
}

/** For machines: every value, and the medians. */
export function document(answers: readonly Answer[]): unknown {
  return {
    apiVersion: API_VERSION,
    kind: "Bench",
    sections: answers.map(({ section: { name, title }, measured }) => ({
      name,
      title,
      measured: measured.map(({ values, byHand, against, ...about }) => ({
        ...about,
        median: median(values),
        values,
        ...(byHand === undefined
          ? {}
          : { byHand: { median: median(byHand), values: byHand }, ratio: ratio(values, byHand) }),
        ...(against === undefined
          ? {}
          : {
              against: { ...against, median: median(against.values) },
              ratio: ratio(values, against.values),
            }),
      })),
    })),
  };
}

/** For people: medians, and behind them every value. */
export function table(answers: readonly Answer[]): string {
  return answers
    .flatMap(({ section, measured }) => [section.title, ...measured.flatMap(formatMeasurement)])
    .join("\n");
}

export function formatMeasurement({
  what,
  unit,
  values,
  byHand,
  against,
  wanted = "",
}: Measurement): string[] {
  const all = (list: readonly number[]) => list.map((value) => shown(value, unit)).join(", ");
  const line = (who: string, list: readonly number[], note: string) =>
    `  ${who.padEnd(36)}${`${shown(median(list), unit)} ${unit}`.padStart(10)}  ${note.padEnd(30)}  (${all(list)})`;
  const baseline = against?.values ?? byHand;
  if (baseline === undefined) return [line(what, values, wanted)];
  const times = `${ratio(values, baseline)} times${wanted === "" ? "" : `; ${wanted}`}`;
  return [line(what, values, times), line(`  ${against?.commit ?? "by hand"}`, baseline, "")];
}

function shown(value: number, unit: Measurement["unit"]): string {
  return unit === "ms" || unit === "requests" ? value.toFixed(0) : value.toFixed(unit === "GiB" ? 2 : 1);
}

function ratio(values: readonly number[], baseline: readonly number[]): number {
  return Math.round((median(values) / median(baseline)) * 100) / 100;
}
