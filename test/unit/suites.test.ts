import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { execa } from "execa";
import picomatch from "picomatch";
import { describe, expect, it } from "vitest";
import { partsCatalogue } from "../../src/parts/catalogue.ts";
import { talosReleases } from "../../src/parts/releases.ts";
import { kubernetesReleases } from "../../src/support/versions.ts";
import { releases } from "../fixtures/released-castle.ts";
import { longSuites } from "../long-suites.ts";
import { runSuites, type StageResult } from "../run-suites.ts";
import { listTests, ROOT, selectSuites } from "../select-suites.ts";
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
  ({ name, tests, covers, parts = [] }) => {
    const globs = [...tests.map((glob) => `${glob}.test.ts`), ...covers];
    const unmatched = globs.filter((glob) => {
      const matches = picomatch(glob);
      return !files.some((file) => matches(file));
    });
    expect(unmatched).toEqual([]);
    expect(partsCatalogue.map((part) => part.name)).toEqual(expect.arrayContaining([...parts]));
    expect(readFileSync(join(ROOT, "docs/development.md"), "utf8")).toContain(`\n| \`${name}\` |`);
  },
);

it.each([
  [[], ""],
  [["README.md", ".ci/run"], "unit core"],
  [["src/cluster/backup/files/retention.ts"], "unit core backup volumes data"],
  [["src/cluster/backup/files/retention.test.ts"], "unit"],
  [["src/clients/machines/deleted.ts", "dashboard/app.tsx"], "unit core infra doctor"],
  [["src/cli/commands/ghosts.run.ts"], "unit core nodes"],
  [["parts/exporter/flux.go"], "unit core lab parts install"],
  [["test/e2e/upgrade.test.ts"], "unit core upgrade"],
  [["test/fixtures/chaos-walk.ts"], "unit core nodes"],
  [["test/contract/machine/starter.ts"], "unit core lab"],
])("changes to %j select the suites '%s'", (changed, names) => {
  const selected = selectSuites(changed).filter((suite) => !longSuites.includes(suite));
  expect(selected.map(({ name }) => name).join(" ")).toBe(names);
});

it("long-upgrade compiles every release of Talos and Kubernetes in advance, in the order of an upgrade", () => {
  const { versions = [] } = longSuites.find(({ name }) => name === "long-upgrade") ?? {};
  expect(versions).toEqual([
    ...talosReleases.map((talos) => ({ talos, kubernetes: kubernetesReleases[0] })),
    ...kubernetesReleases.slice(1).map((kubernetes) => ({ talos: talosReleases.at(-1), kubernetes })),
  ]);
});

it.each(Object.keys(releases))("long-released has a test file for the release %s", (release) => {
  expect(files).toContain(`test/long/released-${release}.test.ts`);
});

/** Runs the suites unit, core and small, with this result of the contract stage. */
async function runWith(contract: Partial<StageResult>, maySkip = false) {
  const stages: string[] = [];
  const lines: string[] = [];
  const hasPassed = await runSuites(
    suites.filter(({ name }) => ["unit", "core", "small"].includes(name)),
    {
      runStage: async (project) => {
        stages.push(project);
        return {
          passed: 1,
          failed: 0,
          skipped: 0,
          omitted: 0,
          failures: [],
          ...(project === "contract" ? contract : {}),
        };
      },
      print: (line) => lines.push(line),
      maySkip,
    },
  );
  return { hasPassed, stages: stages.join(" "), last: lines.at(-1), lines };
}

describe("a run of suites", () => {
  it("ends with one line that counts all stages", async () => {
    expect(await runWith({})).toMatchObject({
      hasPassed: true,
      stages: "unit contract e2e e2e",
      last: "4 passed, 0 failed",
    });
  });

  it("stops a suite at its first stage that fails, and continues with the next suite", async () => {
    expect(await runWith({ failed: 2 })).toMatchObject({
      hasPassed: false,
      stages: "unit contract e2e",
      last: "3 passed, 2 failed",
    });
  });

  it("prints the duration of each suite and of its stages", async () => {
    const { lines } = await runWith({ failed: 1 });
    expect(lines.slice(-4, -1).map((line) => line.replaceAll(/\d+ /g, "N "))).toEqual([
      "core: FAILED in N s (contract failed after N s, e2e not run)",
      "small: ok in N s (e2e N s)",
      "All suites: N min",
    ]);
  });

  it("passes without the tests of a full run, and reports their number", async () => {
    const { hasPassed, lines } = await runWith({ omitted: 2 });
    expect(hasPassed).toBe(true);
    expect(lines).toContain("Tests that run only with CASTLE_TEST_FULL=1: 2");
  });

  it("fails on a stage without tests, and on a skipped test where a lab can run", async () => {
    expect(await runWith({ passed: 0 })).toMatchObject({ hasPassed: false });
    expect(await runWith({ skipped: 1 })).toMatchObject({ hasPassed: false });
    expect(await runWith({ skipped: 1 }, true)).toMatchObject({
      hasPassed: true,
      last: "4 passed, 0 failed, 1 skipped",
    });
  });
});

it("a run that is terminated in its second stage exits with 143", async () => {
  const script = `
    const { runVitest } = await import("./test/run-suites.ts");
    const run = () => runVitest("unit", ["src/support/poll.test.ts"]);
    await run();
    process.on("newListener", (event) => event === "SIGTERM" && setImmediate(process.kill, process.pid));
    await run();`;
  const args = ["--import", "tsx", "--input-type=module", "--eval", script];
  expect(await execa(process.execPath, args, { cwd: ROOT, reject: false })).toMatchObject({ exitCode: 143 });
}, 120_000);
