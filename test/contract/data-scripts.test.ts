import { readFileSync, readdirSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { formatViolations } from "../fixtures/simulation/report.ts";
import { simulate } from "../fixtures/simulation/simulate.ts";

const FOLDER = "test/fixtures/simulation/data/scripts";
const ROOT = new URL("../../", import.meta.url);

describe.skipIf(!canRunLab)(
  "the data of applications in a simulated cluster",
  { timeout: 10 * 60_000 },
  () => {
    it.for(readdirSync(new URL(FOLDER, ROOT)))("%s", async (file, { signal }) => {
      const name = `${FOLDER}/${file}`;
      const scripts = [{ name, text: readFileSync(new URL(name, ROOT), "utf8") }];
      const report = await simulate({ seed: 0, sequences: 0, minutes: 0, scripts }, signal);
      expect(formatViolations(report).join("\n\n")).toBe("");
      expect(report.sequences).toBe(1);
    });
  },
);
