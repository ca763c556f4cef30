/* The daily, weekly, and monthly counts keep the same backups as restic's own `forget`. */
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, it, onTestFinished } from "vitest";
import { z } from "zod";
import { findExpired } from "../../src/cluster/backup/files/retention.ts";
import { run } from "../../src/support/run.ts";
import { part } from "../fixtures/parts.ts";

const restic = await part("restic");
const groupsShape = z.array(
  z.object({ host: z.string(), keep: z.array(z.object({ time: z.coerce.date() })) }),
);

/** Either side of the ends of a day, a week, a month, and a year. 2026 has a week 53, which ends on 3 January. */
const EDGES = ["2026-11-30", "2026-12-27", "2026-12-31", "2027-01-03", "2027-01-31"].flatMap((day) =>
  [-1_000, 0].map((offset) => Date.parse(`${day}T24:00:00Z`) + offset),
);
const sampleHours = (max: number, seed: number) =>
  fc
    .sample(fc.uniqueArray(fc.nat(max), { minLength: 10, maxLength: 10 }), {
      seed,
      numRuns: 1,
      unbiased: true,
    })
    .flat()
    .map((hours) => Date.UTC(2027, 1, 5, -hours));
const HISTORIES = [EDGES, sampleHours(24 * 15, 1), sampleHours(24 * 200, 2)].map((times) =>
  times.toSorted((a, b) => b - a).map((time) => new Date(time)),
);
const TIERS = [
  { daily: 1 },
  { daily: 4 },
  { weekly: 3 },
  { weekly: 20 },
  { monthly: 2 },
  { monthly: 4 },
  { daily: 2, weekly: 3, monthly: 3 },
  { daily: 14, weekly: 8, monthly: 12 },
];

it("the tiers keep what restic keeps", async () => {
  const cwd = await mkdtemp(join(tmpdir(), "castle-tiers-"));
  onTestFinished(() => rm(cwd, { recursive: true }));
  const env = { TZ: "UTC", RESTIC_REPOSITORY: join(cwd, "repository"), RESTIC_PASSWORD: "key" };
  const call = async (...args: string[]) => (await run(restic, [...args, "--no-cache"], { cwd, env })).stdout;
  await writeFile(join(cwd, "file"), "");
  await call("init");
  for (const [host, dates] of HISTORIES.entries())
    for (const date of dates)
      await call(
        "backup",
        "file",
        `--host=${host}`,
        `--time=${date.toISOString().slice(0, 19).replace("T", " ")}`,
      );

  for (const tiers of TIERS) {
    const flags = Object.entries(tiers).map(([tier, count]) => `--keep-${tier}=${count}`);
    const groups = groupsShape.parse(
      JSON.parse(await call("forget", "--dry-run", "--no-lock", "--json", ...flags)),
    );
    const byRestic = HISTORIES.map((_, index) =>
      groups.find(({ host }) => host === `${index}`)?.keep.map(({ time }) => time),
    );
    const byCastle = HISTORIES.map((dates) => {
      const backups = dates.map((taken) => ({ name: "", taken, bytes: 1, proof: undefined }));
      const expired = findExpired(backups, tiers, new Date("2027-03-01"));
      return backups.flatMap((one) => (expired.includes(one) ? [] : one.taken));
    });
    expect({ tiers, kept: byCastle }).toEqual({ tiers, kept: byRestic });
  }
});
