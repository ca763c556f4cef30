import { join, relative } from "node:path";
import { startVitest, type TestModule } from "vitest/node";
import { FULL_RUN_ONLY } from "./fixtures/sampling.ts";
import { listTests, ROOT } from "./select-suites.ts";
import type { Suite } from "./suite.ts";

/** The projects of vitest.config.ts, the quickest first. */
const STAGES = ["unit", "contract", "e2e", "long"] as const;
/** Characters from each end of a failure's message that the summary repeats. */
const EXCERPT = 700;

export interface StageResult {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
  /** Tests that only a full run includes. They do not count as skipped. */
  readonly omitted: number;
  /** The first failure of each file: others often follow from it. */
  readonly failures: readonly string[];
}

interface RunOptions {
  readonly runStage: (project: string, files: readonly string[]) => Promise<StageResult>;
  readonly print: (line: string) => void;
  /** Where a lab can run, a skipped test is a failure. */
  readonly maySkip: boolean;
  /** Printed before the last line. */
  readonly next?: string;
}

/** Runs each suite up to its first stage that fails, and prints a summary. @returns whether all passed */
export async function runSuites(
  suites: readonly Suite[],
  { runStage, print, maySkip, next }: RunOptions,
): Promise<boolean> {
  const start = performance.now();
  const results: StageResult[] = [];
  const summary: string[] = [];
  const isFailure = ({ passed, failed, skipped }: StageResult) =>
    failed > 0 || (maySkip ? passed + skipped === 0 : skipped > 0 || passed === 0);
  for (const suite of suites) {
    let hasFailed = false;
    const stages: string[] = [];
    const suiteStart = performance.now();
    for (const { project, files } of listStages(suite)) {
      if (hasFailed) {
        stages.push(`${project} not run`);
        continue;
      }
      print(`\nSuite ${suite.name}, ${project}`);
      const stageStart = performance.now();
      const result = await runStage(project, files);
      results.push(result);
      hasFailed = isFailure(result);
      stages.push(`${project} ${hasFailed ? "failed after " : ""}${secondsSince(stageStart)} s`);
    }
    const verdict = hasFailed ? "FAILED" : "ok";
    summary.push(`${suite.name}: ${verdict} in ${secondsSince(suiteStart)} s (${stages.join(", ")})`);
  }
  const { passed, failed, skipped, omitted, failures } = addResults(results);
  for (const line of [...failures, ...summary]) print(line);
  if (suites.length > 1) print(`All suites: ${Math.round(secondsSince(start) / 60)} min`);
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

function listStages(suite: Suite) {
  const tests = listTests(suite);
  return STAGES.map((project) => ({
    project,
    files: tests.filter((file) => findStage(file) === project),
  })).filter(({ files }) => files.length > 0);
}

function findStage(file: string): string {
  return STAGES.find((project) => file.startsWith(`test/${project}/`)) ?? "unit";
}

/** Prints each file with its duration. Long tests are printed one by one, so that an interrupted run keeps its results. */
export async function runVitest(project: string, files: readonly string[]): Promise<StageResult> {
  const paths = files.map((file) => join(ROOT, file));
  const { state } = await startVitest("test", paths, {
    root: ROOT,
    project,
    run: true,
    reporters: [project === "long" ? "verbose" : "default"],
  });
  const result = addResults(state.getTestModules().map(countTests));
  // A failed build of the parts or an unhandled error has no test to count; Vitest only sets the exit code.
  const failed = Math.max(result.failed, process.exitCode ? 1 : 0);
  // With 0 here, Vitest would exit with 0 on a signal during the next stage.
  process.exitCode = undefined;
  return { ...result, failed };
}

function countTests(module: TestModule): StageResult {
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

function addResults(results: readonly StageResult[]): StageResult {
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
