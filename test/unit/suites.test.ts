import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { execa } from "execa";
import picomatch from "picomatch";
import { describe, expect, it } from "vitest";
import { partsCatalogue } from "../../src/parts/catalogue.ts";
import { talosReleases } from "../../src/parts/releases.ts";
import { kubernetesReleases } from "../../src/support/versions.ts";
import { releases } from "../fixtures/released-castle.ts";
import { canAttach } from "../journeys/shared-cluster.ts";
import { releaseParts, selectParts } from "../release-parts.ts";
import { type Counts, runSuites } from "../run-suites.ts";
import { soakSuites } from "../soak-suites.ts";
import { queueFiles, type SoakHistory, takeTurn } from "../soak.ts";
import { listTests, ROOT } from "../suite.ts";
import { coreSuite, suites } from "../suites.ts";

const { stdout } = await execa("git", ["ls-files", "--cached", "--others", "--exclude-standard"], {
  cwd: ROOT,
});
const files = stdout.split("\n").filter((file) => existsSync(join(ROOT, file)));

it("every test file belongs to exactly one suite of test/suites.ts", () => {
  const assigned = suites.flatMap(listTests);
  const tests = files.filter((file) => /\.(test|spec)\.[cm]?[jt]sx?$/.test(file));
  expect(tests.length).toBeGreaterThan(100);
  expect(tests.filter((file) => assigned.filter((one) => one === file).length !== 1)).toEqual([]);
});

it("npm run test:cluster has one file that creates a cluster", () => {
  expect(listTests(coreSuite).filter((file) => /^test\/(e2e|long)\//.test(file))).toEqual([
    "test/e2e/castle.test.ts",
  ]);
});

it.each(suites)(
  "the suite $name is documented, and names files and parts that exist",
  ({ name, tests, parts = [] }) => {
    const globs = tests.map((glob) => `${glob}.test.ts`);
    const unmatched = globs.filter((glob) => {
      const matches = picomatch(glob);
      return !files.some((file) => matches(file));
    });
    expect(unmatched).toEqual([]);
    expect(partsCatalogue.map((part) => part.name)).toEqual(expect.arrayContaining([...parts]));
    expect(readFileSync(join(ROOT, "docs/contributing/development.md"), "utf8")).toContain(`\`${name}\``);
  },
);

it("every feature, and every folder that they share, is in exactly one journey", () => {
  const folders = ["features", "cluster"].flatMap((top) =>
    readdirSync(join(ROOT, "src", top)).map((name) => `${top}/${name}`),
  );
  const assigned = releaseParts.flatMap((part) => part.folders);
  expect(assigned.filter((folder) => folder.includes("/")).toSorted()).toEqual(folders.toSorted());
});

it.each([
  [["README.md", "src/support/poll.ts"], ""],
  [["src/cluster/backup/files/retention.ts"], "simulation data"],
  [["src/cluster/backup/files/retention.test.ts"], ""],
  [["src/clients/machines/deleted.ts", "src/cluster/examination/health.ts"], "contracts simulation home"],
  [["test/journeys/nodes/scale.test.ts"], "nodes"],
  [["docs/tutorials/lab.md", "docs/tasks/backup.md"], "tutorials"],
])("changes to %j select the parts '%s'", (changed, names) => {
  expect(
    selectParts(changed)
      .map(({ name }) => name)
      .join(" "),
  ).toBe(names);
});

it("a scenario attaches to a cluster unless another one has failed on it", () => {
  expect(canAttach(undefined, "apps")).toBe(false);
  expect(canAttach({ env: {} }, "apps")).toBe(true);
  expect(canAttach({ env: {}, unfinished: "apps" }, "apps")).toBe(true);
  expect(canAttach({ env: {}, unfinished: "publish" }, "apps")).toBe(false);
});

describe("a turn of the soak", () => {
  const [first = "", second = "", third = ""] = ["small", "pools", "cilium"].map(
    (name) => `test/e2e/${name}.test.ts`,
  );
  const suite = { name: "some", tests: ["test/e2e/small", "test/e2e/pools", "test/e2e/cilium"] };

  /** Each file takes these minutes. */
  function listTurn(history: SoakHistory, minutes: number) {
    const started: string[] = [];
    const readSeconds = () => started.length * minutes * 60;
    const turn = [
      ...takeTurn(queueFiles([suite], history), { readSeconds, onStart: (file) => void started.push(file) }),
    ];
    expect(turn.flatMap(listTests)).toEqual(started);
    return started;
  }

  it("begins with the files that have waited longest", () => {
    expect(listTurn({ [first]: { started: 2 }, [second]: { started: 1 } }, 1)).toEqual([
      third,
      second,
      first,
    ]);
  });

  it("ends before a file that would exceed 30 minutes, but runs at least one", () => {
    expect(listTurn({}, 10)).toEqual([first, second]);
    expect(listTurn({ [third]: { started: 0, seconds: 600 } }, 10)).toEqual([first, second, third]);
    expect(listTurn({ [first]: { started: 0, seconds: 3_600 } }, 60)).toEqual([first]);
  });
});

it("the soak compiles every release of Talos and Kubernetes in advance, in the order of an upgrade", () => {
  const { versions = [] } = soakSuites.find(({ name }) => name === "upgrade") ?? {};
  expect(versions).toEqual([
    ...talosReleases.map((talos) => ({ talos, kubernetes: kubernetesReleases[0] })),
    ...kubernetesReleases.slice(1).map((kubernetes) => ({ talos: talosReleases.at(-1), kubernetes })),
  ]);
});

it.each(Object.keys(releases))("a test takes over a cluster of the release %s", (release) => {
  const tests = files.filter((file) => /^test\/(long\/released-|journeys\/previous-release)/.test(file));
  expect(tests.map((file) => readFileSync(join(ROOT, file), "utf8")).join()).toContain(
    `testMoveFrom("${release}"`,
  );
});

/** Runs the suites core and previous-release, with this result of the contract tests. */
async function runWith(
  contract: Partial<Counts>,
  maySkip = false,
  prepare: (suite: { name: string }) => Promise<void> = async () => {},
) {
  const steps: string[] = [];
  const lines: string[] = [];
  const hasPassed = await runSuites(
    suites.filter(({ name }) => ["core", "previous-release"].includes(name)),
    {
      prepare,
      runBatch: async (project) => {
        steps.push(project);
        return {
          passed: 1,
          failed: 0,
          skipped: 0,
          omitted: 0,
          failures: [],
          ...(project === "contract" ? contract : {}),
        };
      },
      finish: async () => void steps.push("finish"),
      print: (line) => lines.push(line),
      maySkip,
    },
  );
  return { hasPassed, steps: steps.join(" "), last: lines.at(-1), lines };
}

describe("a run of suites", () => {
  it("ends with one line that counts all tests", async () => {
    expect(await runWith({})).toMatchObject({ hasPassed: true, last: "5 passed, 0 failed" });
  });

  it("runs every file after a failure, and prints its duration", async () => {
    const { hasPassed, steps, lines } = await runWith({ failed: 2 });
    expect({ hasPassed, steps }).toEqual({
      hasPassed: false,
      steps: "contract e2e finish e2e e2e e2e finish",
    });
    expect(lines.slice(-8).map((line) => line.replace(/[\d.]+ min/, "N min"))).toEqual([
      "core: FAILED after N min",
      "  2 contract files: FAILED after N min",
      "  castle: ok in N min",
      "previous-release: ok in N min",
      "  take-over: ok in N min",
      "  volumes: ok in N min",
      "  lost-data: ok in N min",
      "5 passed, 2 failed",
    ]);
  });

  it("fails a suite that cannot be prepared, and continues with the next", async () => {
    const run = await runWith({}, false, async ({ name }) => {
      if (name === "core") throw new Error("no compiler");
    });
    expect(run).toMatchObject({
      hasPassed: false,
      steps: "finish e2e e2e e2e finish",
      last: "3 passed, 1 failed",
    });
    expect(run.lines.join()).toContain("FAILED core: Error: no compiler");
  });

  it("passes without the tests of a full run, and reports their number", async () => {
    const { hasPassed, lines } = await runWith({ omitted: 2 });
    expect(hasPassed).toBe(true);
    expect(lines).toContain("Tests that run only with CASTLE_TEST_FULL=1: 2");
  });

  it("fails on a batch without tests, and on a skipped test where a lab can run", async () => {
    expect(await runWith({ passed: 0 })).toMatchObject({ hasPassed: false });
    expect(await runWith({ skipped: 1 })).toMatchObject({ hasPassed: false });
    expect(await runWith({ skipped: 1 }, true)).toMatchObject({
      hasPassed: true,
      last: "5 passed, 0 failed, 1 skipped",
    });
  });
});

it("a run that is terminated in its second batch exits with 143", async () => {
  const script = `
    const { runVitest } = await import("./test/run-suites.ts");
    const run = () => runVitest("unit", ["src/support/poll.test.ts"]);
    await run();
    process.on("newListener", (event) => event === "SIGTERM" && setImmediate(process.kill, process.pid));
    await run();`;
  const args = ["--import", "tsx", "--input-type=module", "--eval", script];
  expect(await execa(process.execPath, args, { cwd: ROOT, reject: false })).toMatchObject({ exitCode: 143 });
}, 120_000);
