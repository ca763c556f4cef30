// `npm run audit`: fails if a library in the build has a known vulnerability. Development tools do not count.
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("..", import.meta.url));
const libraries = JSON.parse(readFileSync(join(root, "dist/libraries.json"), "utf8"));

const { stdout, stderr, error } = spawnSync("npm", ["audit", "--json", "--include=dev"], {
  cwd: root,
  encoding: "utf8",
  timeout: 300_000,
});
// npm exits with 1 both for a vulnerability and for a failure, so only its output tells them apart.
const { vulnerabilities } = JSON.parse(stdout || "{}");
if (vulnerabilities === undefined) {
  console.error(`✗ npm audit failed: ${error?.message ?? stderr.trim()}`);
  process.exit(2);
}

const findings = libraries.flatMap(({ name, version, path }) => {
  const { nodes = [], via = [] } = vulnerabilities[name] ?? {};
  // A string in `via` names a vulnerable dependency, which has its own entry.
  const advisories = nodes.includes(path) ? via.filter((cause) => typeof cause !== "string") : [];
  return advisories.map(({ severity, title, url }) => `✗ ${name} ${version} (${severity}): ${title} ${url}`);
});
for (const finding of new Set(findings)) console.error(finding);
if (findings.length > 0) process.exit(1);
console.log(`✓ No known vulnerabilities in ${libraries.length} bundled libraries`);
