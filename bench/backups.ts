import { z } from "zod";
import { run } from "../src/support/run.ts";
import type { Bench, Measurement, Section } from "./section.ts";

const figuresShape = z.object({ requests: z.number(), furtherPages: z.number(), seconds: z.number() });
/** No machine exists. In a network namespace of its own, castle's probes reach none by accident. */
const ISOLATED = ["--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"];

export const backupsSection: Section = {
  name: "backups",
  title: "castle health with nightly backups of 20 claims, and 100 ms for each S3 request",
  measure: async (bench) => {
    const measured: Measurement[] = [];
    for (const verified of ["all", "none"]) {
      let allowed: number | undefined;
      for (const count of [30, 365, 3_650]) {
        const figures = await measureHealth(bench, count, verified);
        const what = `${count}, ${verified} verified`;
        const list = (key: keyof z.infer<typeof figuresShape>) => figures.map((one) => one[key]);
        const requests = Math.max(...list("requests"));
        allowed ??= requests;
        if (requests > allowed)
          throw new Error(`${what}: ${requests} requests, but ${allowed} for 30 backups`);
        measured.push(
          { what, unit: "requests", values: list("requests"), wanted: "no more than for 30" },
          { what: `${what}: further pages`, unit: "requests", values: list("furtherPages") },
          { what: `${what}: duration`, unit: "s", values: list("seconds") },
        );
      }
    }
    return measured;
  },
};

async function measureHealth({ installation, folder, runs, signal }: Bench, count: number, verified: string) {
  const program = [
    process.execPath,
    "--import",
    "tsx",
    "bench/backups-health.ts",
    folder,
    `${count}`,
    verified,
  ];
  const figures = [];
  while (figures.length < runs) {
    const { stdout } = await run("unshare", [...ISOLATED, ...program], {
      cwd: installation,
      signal,
      timeout: 300_000,
    });
    figures.push(figuresShape.parse(JSON.parse(stdout)));
  }
  return figures;
}
