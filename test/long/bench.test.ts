import { fileURLToPath } from "node:url";
import { execa } from "execa";
import { describe, expect, it } from "vitest";
import { z } from "zod";
import { sections } from "../../bench/sections.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { skipUnlessFullRun } from "../fixtures/sampling.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
/** The release and upgrade sections first compile the parts of older releases. */
const TIMEOUT_MS = 7_200_000;
const WITHOUT_CLUSTER = new Set(["help", "pools", "site", "backups"]);
const values = z.array(z.number().nonnegative()).min(1);
const report = z.object({
  sections: z.array(
    z.object({
      name: z.string(),
      measured: z
        .array(z.object({ what: z.string(), values, byHand: z.object({ values }).optional() }))
        .min(1),
    }),
  ),
});

/** Checks that every figure is still measured, and prints it. No figure is compared with a limit. */
describe.skipIf(!canRunLab)("npm run bench", { timeout: TIMEOUT_MS }, () => {
  it.for(sections.map(({ name }) => name))("measures %s", async (name, context) => {
    if (!WITHOUT_CLUSTER.has(name)) skipUnlessFullRun(context);
    const { stdout } = await execa("npx", ["tsx", "bench/main.ts", name, "--runs", "1", "-o", "json"], {
      cwd: ROOT,
      stdin: "ignore",
    });
    console.log(JSON.stringify(JSON.parse(stdout)));
    expect(report.parse(JSON.parse(stdout)).sections.map((section) => section.name)).toEqual([name]);
  });
});
