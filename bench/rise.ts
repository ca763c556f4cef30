import { installCommit } from "../test/fixtures/released-castle.ts";
import { formatTimes, createAlternately, createOnce } from "./alternating.ts";
import { BENCH_SPEC, type CastleTimes } from "./create-castle.ts";
import type { Bench, Measurement, Section } from "./section.ts";

/** How long five Ready nodes take, against the scripts by hand or against the castle of another commit. */
export const riseSection: Section = {
  name: "rise",
  title: "Five Ready nodes",
  measure: (bench) =>
    bench.against === undefined ? compareWithScripts(bench) : compareWithCommit(bench, bench.against),
};

const FIGURES = [
  { key: "configured", what: "nodes configured", unit: "s" },
  { key: "api", what: "API answers on the VIP", unit: "s", wanted: "aim 20 s" },
  { key: "ready", what: "five nodes Ready", unit: "s", wanted: "at most 1.1 times" },
  { key: "healthy", what: "health checks pass", unit: "s" },
  { key: "down", what: "deleted", unit: "s" },
  { key: "memory", what: "memory of the machines", unit: "GiB", wanted: "at most 4 GiB" },
] as const;

async function compareWithScripts(bench: Bench): Promise<readonly Measurement[]> {
  const { product, byHand } = await createAlternately(bench, BENCH_SPEC);
  return FIGURES.map(({ key, ...figure }) => {
    const values = product.map((times) => times[key]);
    if (key === "healthy" || key === "memory") return { ...figure, values };
    return { ...figure, values, byHand: byHand.map((times) => times[key]) };
  });
}

async function compareWithCommit(bench: Bench, commit: string): Promise<readonly Measurement[]> {
  const own = { name: "this checkout", installation: {}, samples: new Array<CastleTimes>() };
  const other = {
    name: commit,
    installation: await installCommit(commit, bench.folder),
    samples: new Array<CastleTimes>(),
  };
  for (let run = 1; run <= bench.runs; run += 1) {
    // The order alternates, because the second one finds the page cache warm.
    for (const { name, installation, samples } of run % 2 === 1 ? [own, other] : [other, own]) {
      samples.push(await createOnce(bench, BENCH_SPEC, installation));
      bench.tell(`${run} of ${bench.runs}: ${name}: ${formatTimes(samples.at(-1))}`);
    }
  }
  return FIGURES.map(({ key, what, unit }) => ({
    what,
    unit,
    values: own.samples.map((times) => times[key]),
    against: { commit, values: other.samples.map((times) => times[key]) },
  }));
}
