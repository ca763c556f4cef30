// `npm start`: creates the cluster in examples/lab, publishes the example blog on it, and prints the blog's URL.
// Running it again only does what is missing.
import "../bin/check-node.js";
import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("..", import.meta.url));
const spec = ["-f", "examples/lab/castle.yaml"];
const steps = [
  ["up", ...spec, "--install-tools"],
  ["lab", "source", "blog", ...spec, "--from", "examples/blog"],
  ["publish", "blog", ...spec],
];
const WITHOUT_LAB = `
These commands work without a lab or root (README.md has a tour of them):
  npx castle validate -f examples/tour/castle.yaml
  npx castle plan -f examples/tour/castle.yaml
  npx castle doctor examples/tour
  npx castle diff     # in any Flux or Argo CD repository
  npm test`;

// The running command gets the signal too, so wait for it to shut down.
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => {});

for (const args of steps) {
  const code = await castle(args);
  if (code === 0) continue;
  process.exitCode = code;
  if (args[0] === "up" && code < 128) console.error(WITHOUT_LAB);
  break;
}

function castle(args) {
  return new Promise((resolve) => {
    const child = spawn(process.execPath, ["bin/castle.js", ...args], { cwd: root, stdio: "inherit" });
    child.on("exit", (code) => resolve(code ?? 1));
  });
}
