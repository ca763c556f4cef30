import { join, relative } from "node:path";
import { startVitest, type TestModule } from "vitest/node";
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
  /** The first failure of each file: others often follow from it. */
  readonly failures: readonly string[];
}

interface RunOptions {
  readonly runStage: (project: string, files: readonly string[]) => Promise<StageResult>;
  readonly print: (line: string) => void;
  /** Where a lab can run, a skipped test is a failure. */
  readonly maySkip: boolean;
}

/** Runs each suite up to its first stage that fails, and prints a summary. @returns whether all passed */
export async function runSuites(
  suites: readonly Suite[],
  { runStage, print, maySkip }: RunOptions,
): Promise<boolean> {
  const results: StageResult[] = [];
  const summary: string[] = [];
  const isFailure = ({ passed, failed, skipped }: StageResult) =>
    failed > 0 || (maySkip ? passed + skipped === 0 : skipped > 0 || passed === 0);
  for (const suite of suites) {
    let hasFailed = false;
    for (const { project, files } of listStages(suite)) {
      const title = `${suite.name}, ${project}`;
      if (hasFailed) {
        summary.push(`${title}: not run, because the stage before it failed`);
        continue;
      }
      print(`\nSuite ${title}`);
      const began = performance.now();
      const result = await runStage(project, files);
      results.push(result);
      hasFailed = isFailure(result);
      summary.push(
        `${title}: ${hasFailed ? "FAILED" : "ok"} in ${Math.round((performance.now() - began) / 1_000)} s`,
      );
    }
  }
  const { passed, failed, skipped, failures } = addResults(results);
  for (const line of [...failures, ...summary]) print(line);
  if (skipped > 0)
    print(
      maySkip
        ? "The skipped tests need root on Linux, and the parts"
        : "As root on Linux no test may be skipped",
    );
  print(`${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ""}`);
  return passed > 0 && !results.some(isFailure);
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
  process.exitCode = 0;
  return { ...result, failed };
}

function countTests(module: TestModule): StageResult {
  const count = (state: "passed" | "skipped") => [...module.children.allTests(state)].length;
  const counts = { passed: count("passed"), skipped: count("skipped") };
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
  const sum = (key: "passed" | "failed" | "skipped") =>
    results.reduce((total, result) => total + result[key], 0);
  return {
    passed: sum("passed"),
    failed: sum("failed"),
    skipped: sum("skipped"),
    failures: results.flatMap(({ failures }) => failures),
  };
}
