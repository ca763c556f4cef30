import { basename, join, relative } from "node:path";
import { startVitest, type TestModule } from "vitest/node";
import { FULL_RUN_ONLY } from "./fixtures/sampling.ts";
import { listTests, ROOT, type Suite } from "./suite.ts";

/** The projects of vitest.config.ts, the quickest first. */
const PROJECTS = {
  unit: { pattern: /^(?:src|bench|test\/unit)\//, hasCluster: false },
  contract: { pattern: /^test\/contract\//, hasCluster: false },
  e2e: { pattern: /^test\/(?:e2e|journeys)\//, hasCluster: true },
  long: { pattern: /^test\/long\//, hasCluster: true },
};
/** Characters from each end of a failure's message that the summary repeats. */
const EXCERPT = 700;

export interface Counts {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
  /** Tests that only a full run includes. They do not count as skipped. */
  readonly omitted: number;
  /** The first failure of each file: others often follow from it. */
  readonly failures: readonly string[];
}

/** The files of one call of Vitest. */
interface Batch {
  readonly project: string;
  readonly files: readonly string[];
}

export interface BatchResult extends Batch {
  readonly hasPassed: boolean;
  readonly seconds: number;
}

interface RunOptions {
  /** Installs and compiles what a suite needs. Its time is not part of the suite's duration. */
  readonly prepare: (suite: Suite) => Promise<void>;
  readonly runBatch: (project: string, files: readonly string[]) => Promise<Counts>;
  /** Deletes what the suite's files have shared. */
  readonly finish: (suite: Suite) => Promise<void>;
  readonly record?: (result: BatchResult) => void;
  readonly print: (line: string) => void;
  /** Where a lab can run, a skipped test is a failure. */
  readonly maySkip: boolean;
  /** Printed before the last line. */
  readonly next?: string;
}

/** Runs every file, also after a failure, and prints a summary. @returns whether all passed */
export async function runSuites(suites: Iterable<Suite>, options: RunOptions): Promise<boolean> {
  const { print, maySkip, next } = options;
  const results: Counts[] = [];
  const summary: string[] = [];
  const isFailure = ({ passed, failed, skipped, omitted }: Counts) =>
    failed > 0 || (maySkip ? passed + skipped === 0 : skipped > 0 || passed + omitted === 0);
  for (const suite of suites) {
    const first = results.length;
    const lines: string[] = [];
    const succeeds = (step: (suite: Suite) => Promise<void>) =>
      step(suite).then(
        () => true,
        (error: Error) =>
          !results.push({ ...addResults([]), failed: 1, failures: [`FAILED ${suite.name}: ${error.stack}`] }),
      );
    const batches = (await succeeds(options.prepare)) ? listBatches(suite) : [];
    const start = performance.now();
    for (const batch of batches) {
      const title = describeBatch(batch);
      print(`\n${suite.name}: ${title}`);
      const batchStart = performance.now();
      const counts = await options.runBatch(batch.project, batch.files);
      results.push(counts);
      const result = { ...batch, hasPassed: !isFailure(counts), seconds: secondsSince(batchStart) };
      options.record?.(result);
      lines.push(`  ${title}: ${formatOutcome(result)}`);
    }
    await succeeds(options.finish);
    const hasPassed = !results.slice(first).some(isFailure);
    summary.push(`${suite.name}: ${formatOutcome({ hasPassed, seconds: secondsSince(start) })}`, ...lines);
  }
  const { passed, failed, skipped, omitted, failures } = addResults(results);
  for (const line of [...failures, ...summary]) print(line);
  if (omitted > 0) print(`Tests that run only with CASTLE_TEST_FULL=1: ${omitted}`);
  if (skipped > 0)
    print(
      maySkip
        ? "The skipped tests need root on Linux, and the parts"
        : "As root on Linux no test may be skipped",
    );
  if (next !== undefined) print(next);
  print(`${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ""}`);
  return passed > 0 && !results.some(isFailure);
}

function secondsSince(start: number): number {
  return Math.round((performance.now() - start) / 1_000);
}

function formatOutcome({ hasPassed, seconds }: Pick<BatchResult, "hasPassed" | "seconds">): string {
  return `${hasPassed ? "ok in" : "FAILED after"} ${(seconds / 60).toFixed(1)} min`;
}

/** Files with a cluster run one at a time, in the suite's order. */
function listBatches(suite: Suite): readonly Batch[] {
  const tests = listTests(suite);
  return Object.entries(PROJECTS).flatMap(([project, { pattern, hasCluster }]) => {
    const files = tests.filter((file) => pattern.test(file));
    if (hasCluster) return files.map((file) => ({ project, files: [file] }));
    return files.length === 0 ? [] : [{ project, files }];
  });
}

function describeBatch({ project, files }: Batch): string {
  return files.length === 1 ? basename(files[0] ?? "", ".test.ts") : `${files.length} ${project} files`;
}

/** Tests with a cluster are printed one by one with their durations, so that an interrupted run keeps its results. */
export async function runVitest(project: string, files: readonly string[]): Promise<Counts> {
  const paths = files.map((file) => join(ROOT, file));
  const { state } = await startVitest("test", paths, {
    root: ROOT,
    project,
    run: true,
    reporters: [project === "e2e" || project === "long" ? "verbose" : "default"],
  });
  const result = addResults(state.getTestModules().map(countTests));
  // A failed build of the parts or an unhandled error has no test to count; Vitest only sets the exit code.
  const failed = Math.max(result.failed, process.exitCode ? 1 : 0);
  // With 0 here, Vitest would exit with 0 on a signal during the next batch.
  process.exitCode = undefined;
  return { ...result, failed };
}

function countTests(module: TestModule): Counts {
  const passed = [...module.children.allTests("passed")].length;
  const notRun = [...module.children.allTests("skipped")].map((test) => test.result());
  const omitted = notRun.filter((result) => "note" in result && result.note === FULL_RUN_ONLY).length;
  const counts = { passed, skipped: notRun.length - omitted, omitted };
  if (module.state() !== "failed") return { ...counts, failed: 0, failures: [] };
  const failed = [...module.children.allTests("failed")];
  const [test] = failed;
  const [error] =
    test?.result().errors ?? [module, ...module.children.allSuites()].flatMap((one) => one.errors());
  const text = (error?.stack ?? error?.message ?? "").replaceAll(/\n\s+at .*(node_modules|node:).*/g, "");
  const excerpt = text.length > 2 * EXCERPT ? `${text.slice(0, EXCERPT)} … ${text.slice(-EXCERPT)}` : text;
  const failure = `FAILED ${relative(ROOT, module.moduleId)}: ${test?.fullName ?? "outside its tests"}\n${excerpt}\n`;
  return { ...counts, failed: Math.max(failed.length, 1), failures: [failure] };
}

function addResults(results: readonly Counts[]): Counts {
  const sum = (key: "passed" | "failed" | "skipped" | "omitted") =>
    results.reduce((total, result) => total + result[key], 0);
  return {
    passed: sum("passed"),
    failed: sum("failed"),
    skipped: sum("skipped"),
    omitted: sum("omitted"),
    failures: results.flatMap(({ failures }) => failures),
  };
}
