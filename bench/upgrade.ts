import { mkdir, writeFile } from "node:fs/promises";
import { cpus } from "node:os";
import { join } from "node:path";
import { talosReleases } from "../src/parts/releases.ts";
import { formatProduct } from "../src/features/upgrade/path.ts";
import { kubernetesReleases, versions } from "../src/support/versions.ts";
import { minorOf } from "../src/spec/versions.ts";
import { castlePlace } from "./alternating.ts";
import { BENCH_SPEC, type CastlePlace, castle, removeCastle } from "./create-castle.ts";
import { withCleanup } from "./ending.ts";
import type { Measurement, Section } from "./section.ts";

/** Milliseconds for one step on five nodes. */
const STEP_TIMEOUT_MS = 3_600_000;
const BUILD_TIMEOUT_MS = 3_600_000;

/** How long one minor version of Talos and of Kubernetes takes, and how much of that the processors have nothing to do. */
export const upgradeSection: Section = {
  name: "upgrade",
  title: "Five nodes upgraded by one minor version",
  measure: (bench) => {
    const place = castlePlace(bench);
    return withCleanup(
      async () => {
        const found: Steps[] = [];
        for (let run = 1; run <= bench.runs; run += 1) {
          const steps = await upgradeOnce(place);
          found.push(steps);
          bench.tell(
            `${run} of ${bench.runs}: Talos ${steps.talos.seconds.toFixed(0)} s, Kubernetes ${steps.kubernetes.seconds.toFixed(0)} s`,
          );
        }
        return (["talos", "kubernetes"] as const).flatMap((product): readonly Measurement[] => [
          {
            what: `to ${formatProduct(product)} ${versions[product]}`,
            unit: "s",
            values: found.map((steps) => steps[product].seconds),
          },
          {
            what: "  idle CPU time",
            unit: "%",
            values: found.map((steps) => steps[product].idle),
          },
        ]);
      },
      async () => {
        await removeCastle(place);
      },
    );
  },
};

interface Step {
  readonly seconds: number;
  /** Percent of the processors' time. */
  readonly idle: number;
}

type Steps = Readonly<Record<"talos" | "kubernetes", Step>>;

async function upgradeOnce(place: CastlePlace): Promise<Steps> {
  await mkdir(place.folder, { recursive: true, mode: 0o700 });
  const [talos, kubernetes] = [talosReleases.at(-2), kubernetesReleases.at(-2)];
  const spec = `${BENCH_SPEC}talos: { version: ${talos} }\nkubernetes: { version: ${kubernetes} }\n`;
  await writeFile(join(place.folder, "castle.yaml"), spec);
  // Compiling the older releases takes longer than `up` is allowed to.
  await castle(place, ["parts", "build"], BUILD_TIMEOUT_MS);
  await castle(place, ["up"]);
  const upgrade = (...args: readonly string[]) =>
    measure(() => castle(place, ["upgrade", "--no-verify", ...args], STEP_TIMEOUT_MS));
  const steps = {
    talos: await upgrade("--until", `talos-1.${minorOf(versions.talos)}`),
    kubernetes: await upgrade(),
  };
  await removeCastle(place);
  return steps;
}

async function measure(work: () => Promise<unknown>): Promise<Step> {
  const [begin, before] = [performance.now(), readProcessors()];
  await work();
  const after = readProcessors();
  return {
    seconds: (performance.now() - begin) / 1000,
    idle: (100 * (after.idle - before.idle)) / (after.total - before.total),
  };
}

/** Milliseconds since the start of this machine, of all its processors. */
function readProcessors() {
  const times = cpus().map((processor) => processor.times);
  const idle = times.reduce((sum, one) => sum + one.idle, 0);
  return {
    idle,
    total: times.reduce((sum, one) => sum + one.user + one.nice + one.sys + one.irq + one.idle, 0),
  };
}
