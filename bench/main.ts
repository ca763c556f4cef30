/*
 * Measures castle, section by section. As root, on Linux, with the parts in place (castle parts build) and nothing else
 * at work: npm run bench -- [SECTION…] [--runs 5] [--against REF] [-o text|json]
 */
import { mkdtemp, rm } from "node:fs/promises";
import { homedir, tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { partsCatalogue } from "../src/parts/catalogue.ts";
import { PartsStore } from "../src/parts/store.ts";
import { CastleCommand } from "../test/e2e/castle-command.ts";
import { withCleanup } from "./ending.ts";
import { benchOptions } from "./options.ts";
import { type Answer, document, table } from "./report.ts";
import { sections } from "./sections.ts";
import { machineArchitecture } from "../src/support/architecture.ts";

// No benchmark contacts an upstream server.
process.env["CASTLE_LAB_UPSTREAMS"] = "*=deny";

const options = benchOptions(
  process.argv.slice(2),
  sections.map(({ name }) => name),
);
const installation = fileURLToPath(new URL("..", import.meta.url));
const interrupted = new AbortController();
// Not `once`: without a listener, the process would exit before the section has removed its lab.
for (const name of ["SIGINT", "SIGTERM"] as const) process.on(name, () => interrupted.abort());
CastleCommand.signal = interrupted.signal;

const cache = process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache");
const store = new PartsStore({
  root: process.env["CASTLE_PARTS"] ?? join(cache, "castle", "parts"),
  catalogue: partsCatalogue,
  modules: join(installation, "parts"),
  architecture: machineArchitecture(),
});

const answers: Answer[] = [];
const readyByHand: number[] = [];
for (const section of sections) {
  if (options.sections.length > 0 && !options.sections.includes(section.name)) continue;
  interrupted.signal.throwIfAborted();
  const folder = await mkdtemp(join(tmpdir(), `castle-bench-${section.name}-`));
  const bench = {
    installation,
    store,
    folder,
    runs: options.runs,
    against: options.against,
    readyByHand,
    signal: interrupted.signal,
    tell: (line: string) => process.stderr.write(`${line}\n`),
  };
  const measured = await withCleanup(
    () => section.measure(bench),
    () => rm(folder, { recursive: true, force: true }),
  );
  answers.push({ section, measured });
}
process.stdout.write(
  options.output === "json" ? `${JSON.stringify(document(answers), undefined, 2)}\n` : `${table(answers)}\n`,
);
