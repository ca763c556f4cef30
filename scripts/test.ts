// `npm test`, `test:cluster`, `test:suite`, `test:changed` and `test:all`: selects suites of test/suites.ts and runs them.
import { parseArgs } from "node:util";
import { execa } from "execa";
import { isFailure } from "../src/support/errors/failure.ts";
import { canRunLab } from "../test/fixtures/parts.ts";
import { isFullRun } from "../test/fixtures/sampling.ts";
import { TEST_SEED } from "../test/fixtures/test-seed.ts";
import { longSuites } from "../test/long-suites.ts";
import { runSuites, runVitest } from "../test/run-suites.ts";
import { listTests, ROOT, selectSuites } from "../test/select-suites.ts";
import { buildOlderReleases } from "../test/setup/build-older-releases.ts";
import { downloadParts, listParts, openHost, provideTools } from "../test/setup/provide-tools.ts";
import type { Suite } from "../test/suite.ts";
import { suites, unitSuite } from "../test/suites.ts";

const USAGE = `npm run test:suite -- NAME… [--dry-run]
npm run test:changed -- [--since REF] [--long] [--dry-run]
npm run test:all -- [--since REF] [--dry-run]
Suites: ${joinNames(suites)}`;
const CLUSTER_HINT =
  "These tests create no cluster. To test with real Talos nodes, run as root on Linux: npm run test:cluster";

const { selected, isDryRun, isFull } = await parseCommandLine().catch((error: Error) => {
  console.error(`${error.message}\n\n${USAGE}`);
  process.exit(2);
});

if (isDryRun) {
  for (const suite of selected) console.log([suite.name, ...listTests(suite)].join("\n  "));
} else if (selected.length > 0) {
  console.log(
    `Suites: ${joinNames(selected)} (CASTLE_TEST_SEED=${TEST_SEED} CASTLE_TEST_FULL=${Number(isFull)})`,
  );
  await prepare(selected).catch((error: unknown) => {
    if (!isFailure(error)) throw error;
    console.error(`✗ ${error.message}\n  → ${error.hint ?? ""}\nnpm test needs only Node.js and Git.`);
    process.exit(1);
  });
  await execa("npm", ["run", "--silent", "build"], { cwd: ROOT, stdio: "inherit" });
  // A failure here does not stop the other suites. This one builds again when it needs the parts, and fails then.
  if (canRunLab) for (const suite of selected) await buildOlderReleases(suite).catch(console.error);
  const hasPassed = await runSuites(selected, {
    runStage: runVitest,
    print: console.log,
    maySkip: !canRunLab,
    ...(selected.every((suite) => suite === unitSuite) && { next: CLUSTER_HINT }),
  });
  process.exitCode = hasPassed ? 0 : 1;
}

async function prepare(chosen: readonly Suite[]): Promise<void> {
  const host = openHost();
  await provideTools(chosen, host);
  const [withParts, ...others] = chosen.filter((suite) => listParts(suite).length > 0);
  if (withParts?.acceptsDownloads === true && others.length === 0) await downloadParts(withParts, host);
}

async function parseCommandLine() {
  const flag = { type: "boolean", default: false } as const;
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { all: flag, changed: flag, long: flag, "dry-run": flag, since: { type: "string" } },
  });
  // Without "--" before it, npm takes this flag as its own.
  const isDryRun = values["dry-run"] || process.env["npm_config_dry_run"] === "true";
  const named = positionals.map(findSuite);
  const isFull = isFullRun();
  if (values.all) return { selected: isFull ? suites : await omitUnchanged(values.since), isDryRun, isFull };
  if (values.changed) named.push(...(await selectChanged(values.since, values.long)));
  else if (named.length === 0) throw new Error("Name at least one suite.");
  return { selected: [...new Set(named)], isDryRun, isFull };
}

function findSuite(name: string): Suite {
  const suite = suites.find((one) => one.name === name.toLowerCase());
  if (suite === undefined) throw new Error(`There is no suite "${name}".`);
  return suite;
}

async function omitUnchanged(since: string | undefined): Promise<readonly Suite[]> {
  const affected = await findAffected(since);
  const omitted = suites.filter((suite) => suite.onlyIfChanged === true && !affected.includes(suite));
  if (omitted.length > 0)
    console.log(`Not affected, and run only with CASTLE_TEST_FULL=1: ${joinNames(omitted)}`);
  return suites.filter((suite) => !omitted.includes(suite));
}

async function selectChanged(since: string | undefined, withLong: boolean): Promise<readonly Suite[]> {
  const affected = await findAffected(since);
  const omitted = withLong ? [] : affected.filter((suite) => longSuites.includes(suite));
  if (omitted.length > 0) console.log(`Also affected, and run only with -- --long: ${joinNames(omitted)}`);
  return affected.filter((suite) => !omitted.includes(suite));
}

async function findAffected(since: string | undefined): Promise<readonly Suite[]> {
  const base = since ?? (await git("rev-parse", "--abbrev-ref", "origin/main").catch(() => "main"));
  const tracked = await git("diff", "--name-only", "--no-renames", "-z", "--merge-base", base, "--");
  const untracked = await git("ls-files", "--others", "--exclude-standard", "-z");
  const changed = `${tracked}${untracked}`.split("\0").filter(Boolean);
  console.log(
    `Files changed since ${base}: ${changed.length}. To compare with another commit, add -- --since REF`,
  );
  return selectSuites(changed);
}

async function git(...args: readonly string[]): Promise<string> {
  return (await execa("git", args, { cwd: ROOT })).stdout;
}

function joinNames(list: readonly Suite[]): string {
  return list.map(({ name }) => name).join(" ");
}
