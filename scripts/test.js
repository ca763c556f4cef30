// `npm test`: makes the parts that are missing, runs every suite one project after the other, and ends with one line
// that counts them all. As root on Linux nothing may be skipped; elsewhere the line before tells how much was.
import { spawn } from "node:child_process";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";

const PROJECTS = ["unit", "contract", "e2e"];
/** Characters from each end of a failure's message that the summary repeats. */
const EXCERPT = 700;

const root = fileURLToPath(new URL("..", import.meta.url));
const everything = process.platform === "linux" && process.getuid?.() === 0;
const results = await mkdtemp(join(tmpdir(), "castle-test-"));
const count = { passed: 0, failed: 0, skipped: 0, suites: 0 };
/** The first failure of each file, repeated at the end: others often follow from it, and logs are cut. */
const failures = [];
let broken = false;

try {
  await prepare();
  for (const project of PROJECTS) await suites(project);
} finally {
  await rm(results, { recursive: true });
}
for (const failure of failures) console.log(failure);
if (everything && count.skipped > 0) {
  broken = true;
  console.log(`${count.skipped} tests were skipped, and as root on Linux none may be`);
}
if (count.passed === 0) broken = true;
if (!everything) console.log(`${count.suites} suites skipped: they need root on Linux, and the parts`);
const skipped = count.skipped > 0 ? `, ${count.skipped} skipped` : "";
process.exitCode = broken || count.failed > 0 ? 1 : 0;
console.log(`${count.passed} passed, ${count.failed} failed${skipped}`);

/** The command line that the end-to-end tests drive, and the parts that it needs. */
async function prepare() {
  const steps = [["npm", "run", "--silent", "build"]];
  if (everything)
    steps.push([
      "node",
      "bin/castle.js",
      "parts",
      "build",
      "-f",
      "examples/lab/castle.yaml",
      "--install-tools",
    ]);
  for (const [program, ...args] of steps) {
    const code = await run(program, args);
    if (code !== 0) {
      console.log(`${[program, ...args].join(" ")} ended with ${code}`);
      count.failed++;
    }
  }
}

async function suites(project) {
  const file = join(results, `${project}.json`);
  const reporters = ["--reporter=default", "--reporter=json", `--outputFile.json=${file}`];
  const code = await run("npx", ["vitest", "run", "--project", project, ...reporters]);
  const report = await readFile(file, "utf8").then(JSON.parse, () => undefined);
  if (report === undefined) {
    console.log(`vitest gave no result for ${project}`);
    count.failed++;
    return;
  }
  failures.push(...report.testResults.filter(({ status }) => status === "failed").map(describeFailure));
  const found = tally(report);
  // A hook or a file that fails has no test of its own to count.
  if (code !== 0 && found.failed === 0) found.failed = 1;
  for (const key of Object.keys(count)) count[key] += found[key];
}

function describeFailure({ name, message, assertionResults }) {
  const test = assertionResults.find(({ status }) => status === "failed");
  const text = (test?.failureMessages[0] ?? message).replaceAll(/\n\s+at .*(node_modules|node:).*/g, "");
  const excerpt = text.length > 2 * EXCERPT ? `${text.slice(0, EXCERPT)} … ${text.slice(-EXCERPT)}` : text;
  return `FAILED ${relative(root, name)}: ${test?.fullName ?? "outside its tests"}\n${excerpt}\n`;
}

function tally({ testResults }) {
  const found = { passed: 0, failed: 0, skipped: 0, suites: 0 };
  for (const { status, assertionResults } of testResults) {
    const states = assertionResults.map((test) => test.status);
    const failed = states.filter((state) => state === "failed").length;
    const passed = states.filter((state) => state === "passed").length;
    found.passed += passed;
    found.failed += failed === 0 && status === "failed" ? 1 : failed;
    found.skipped += states.length - passed - failed;
    if (states.length > 0 && passed + failed === 0) found.suites++;
  }
  return found;
}

function run(program, args) {
  return new Promise((resolve) => {
    const child = spawn(program, args, { cwd: root, stdio: ["ignore", "inherit", "inherit"] });
    child.on("error", (error) => {
      console.log(error.message);
      resolve(127);
    });
    child.on("exit", (code, signal) => resolve(code ?? signal));
  });
}
