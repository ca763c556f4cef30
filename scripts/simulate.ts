// Runs scripts on a simulated cluster, and prints the output of their commands: npx tsx scripts/simulate.ts FILE…
import { readFileSync } from "node:fs";
import { formatViolations } from "../test/fixtures/simulation/report.ts";
import { simulate } from "../test/fixtures/simulation/simulate.ts";

const scripts = process.argv.slice(2).map((name) => ({ name, text: readFileSync(name, "utf8") }));
if (scripts.length === 0) throw new Error('Name a file; see "Scripts" in docs/contributing/development.md');
const settings = { seed: 0, sequences: 0, minutes: 0, scripts, verbose: true };
const violations = formatViolations(await simulate(settings, new AbortController().signal));
console.log(violations.length === 0 ? "No violations" : violations.join("\n\n"));
process.exitCode = violations.length === 0 ? 0 : 1;
