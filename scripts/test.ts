// `npm test`, `test:cluster`, `test:release`, `test:changed` and `test:soak`: selects suites of test/suites.ts and runs them.
import { basename } from "node:path";
import { parseArgs } from "node:util";
import { execa } from "execa";
import { isFailure } from "../src/support/errors/failure.ts";
import { canRunLab } from "../test/fixtures/parts.ts";
import { isFullRun } from "../test/fixtures/sampling.ts";
import { TEST_SEED } from "../test/fixtures/test-seed.ts";
import { removeCluster } from "../test/journeys/shared-cluster.ts";
import { releaseParts, selectParts } from "../test/release-parts.ts";
import { runSuites, runVitest } from "../test/run-suites.ts";
import { buildOlderReleases } from "../test/setup/build-older-releases.ts";
import { buildSuiteParts } from "../test/setup/build-parts.ts";
import { downloadParts, openHost, provideTools } from "../test/setup/provide-tools.ts";
import { soakSuites } from "../test/soak-suites.ts";
import { queueFiles, readHistory, recordDuration, takeTurn } from "../test/soak.ts";
import { listTests, ROOT, selectFile, type Suite } from "../test/suite.ts";
import { coreSuite, unitSuite } from "../test/suites.ts";

const USAGE = `npm run test:release -- [PART[/FILE]…] [--keep] [--dry-run]
npm run test:changed -- [--since REF] [--keep] [--dry-run]
npm run test:soak -- [SUITE[/FILE]…] [--keep] [--dry-run]
Parts: ${joinNames(releaseParts)}
Suites: ${joinNames(soakSuites)}`;
const CLUSTER_HINT =
  "These tests create no cluster. To test with real Talos nodes, run as root on Linux: npm run test:cluster";

const { stage, selected, turn, isDryRun, isKept } = await parseCommandLine().catch((error: Error) => {
  console.error(`${error.message}\n\n${USAGE}`);
  process.exit(2);
});

if (isDryRun) {
  for (const suite of selected) console.log([suite.name, ...listTests(suite)].join("\n  "));
} else if (selected.length > 0) {
  console.log(`CASTLE_TEST_SEED=${TEST_SEED} CASTLE_TEST_FULL=${Number(isFullRun())}`);
  // A cluster outlives its scenario, and `finish` deletes it.
  process.env["CASTLE_TEST_KEEP"] = "1";
  await execa("npm", ["run", "--silent", "build"], { cwd: ROOT, stdio: "inherit" });
  const hasPassed = await runSuites(turn ?? selected, {
    prepare,
    runBatch: runVitest,
    finish,
    print: console.log,
    maySkip: !canRunLab,
    ...(stage === "soak" && { record: recordDuration }),
    ...(stage === "unit" && { next: CLUSTER_HINT }),
  });
  process.exitCode = hasPassed ? 0 : 1;
}

async function prepare(suite: Suite): Promise<void> {
  const host = openHost();
  try {
    await provideTools([suite], host);
    if (suite.acceptsDownloads === true) await downloadParts(suite, host);
  } catch (error) {
    if (!isFailure(error)) throw error;
    console.error(`✗ ${error.message}\n  → ${error.hint ?? ""}\nnpm test needs only Node.js and Git.`);
    process.exit(1);
  }
  if (!canRunLab || suite === unitSuite) return;
  await buildSuiteParts([suite]);
  await buildOlderReleases(suite);
}

async function finish({ cluster }: Suite): Promise<void> {
  if (cluster === undefined) return;
  if (isKept) console.log(`${cluster} is kept for the next run. A run without --keep deletes it at its end.`);
  else await removeCluster(cluster);
}

async function parseCommandLine() {
  const flag = { type: "boolean", default: false } as const;
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { keep: flag, "dry-run": flag, since: { type: "string" } },
  });
  const [name, ...names] = positionals;
  // Without "--" before it, npm takes this flag as its own.
  const flags = {
    isDryRun: values["dry-run"] || process.env["npm_config_dry_run"] === "true",
    isKept: values.keep,
  };
  const select = (suites: readonly Suite[]) => ({ stage: name, selected: suites, turn: undefined, ...flags });
  if (name === "unit") return select([unitSuite]);
  if (name === "core") return select([coreSuite]);
  if (name === "changed") return select(selectParts(await listChanged(values.since)));
  if (name === "release") return select(names.length === 0 ? releaseParts : findSuites(releaseParts, names));
  if (name !== "soak") throw new Error(`There is no stage "${name}".`);
  if (names.length > 0) return select(findSuites(soakSuites, names));
  const queue = queueFiles(soakSuites, readHistory());
  return { ...select(queue.map(({ suite }) => suite)), turn: takeTurn(queue) };
}

/** `home` is a whole suite, and `home/apps` its file apps.test.ts. Neighbors of one suite share its cluster. */
function findSuites(suites: readonly Suite[], names: readonly string[]): readonly Suite[] {
  const found: Suite[] = [];
  for (const name of names) {
    const suite = findSuite(suites, name);
    const earlier = found.at(-1)?.name === suite.name ? found.pop() : undefined;
    found.push({ ...suite, tests: [...(earlier?.tests ?? []), ...suite.tests] });
  }
  return found;
}

function findSuite(suites: readonly Suite[], path: string): Suite {
  const [name, fileName] = path.split("/");
  const suite = suites.find((one) => one.name === name);
  if (suite === undefined) throw new Error(`This stage has no "${name}".`);
  if (fileName === undefined) return suite;
  const files = listTests(suite);
  const names = files.map((file) => basename(file, ".test.ts"));
  const file = files[names.indexOf(fileName)];
  if (file === undefined) throw new Error(`${name} has no "${fileName}", only: ${names.join(" ")}`);
  return selectFile(suite, file);
}

async function listChanged(since: string | undefined): Promise<readonly string[]> {
  const base = since ?? (await git("rev-parse", "--abbrev-ref", "origin/main").catch(() => "main"));
  const tracked = await git("diff", "--name-only", "--no-renames", "-z", "--merge-base", base, "--");
  const untracked = await git("ls-files", "--others", "--exclude-standard", "-z");
  const changed = `${tracked}${untracked}`.split("\0").filter(Boolean);
  console.log(
    `Files changed since ${base}: ${changed.length}. To compare with another commit, add -- --since REF`,
  );
  return changed;
}

async function git(...args: readonly string[]): Promise<string> {
  return (await execa("git", args, { cwd: ROOT })).stdout;
}

function joinNames(list: readonly Suite[]): string {
  return list.map(({ name }) => name).join(" ");
}
