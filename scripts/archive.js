// `npm run archive`: packs castle with the running Node.js, and prints the archive's name.
// See docs/concepts/decisions/bundle.md.
import "../bin/check-node.js";
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

/** Below the prefix of Node.js: in the official builds, and in the packages of distributions. */
const LICENSES = [
  "LICENSE",
  "share/doc/node/LICENSE",
  "share/doc/nodejs/LICENSE",
  "share/doc/nodejs/copyright",
  "share/licenses/nodejs/LICENSE",
];

const root = fileURLToPath(new URL("..", import.meta.url));
const { name: packageName, version } = JSON.parse(fs.readFileSync(join(root, "package.json"), "utf8"));
const name = `castle-${version}-${process.platform}-${process.arch === "x64" ? "amd64" : process.arch}`;
const run = (file, ...args) =>
  execFileSync(file, args, {
    cwd: root,
    // Otherwise, the tar of macOS adds a file for the attributes of each file.
    env: { ...process.env, COPYFILE_DISABLE: "1" },
    encoding: "utf8",
    stdio: ["ignore", "pipe", "inherit"],
  });

function refuse(problem) {
  console.error(`✗ Cannot pack ${process.execPath}: ${problem}`);
  console.error("  → run the same command with a Node.js from https://nodejs.org/en/download");
  process.exit(1);
}

if (
  Object.entries(process.config.variables).some(
    ([key, value]) => key.startsWith("node_shared") && value === true,
  )
)
  refuse("it needs libraries that other machines may lack");
const license = LICENSES.map((path) => join(dirname(dirname(process.execPath)), path)).find(
  (path) => fs.existsSync(path) && fs.readFileSync(path, "utf8").includes("Node.js contributors"),
);
if (license === undefined) refuse("its license was not found");

const folder = fs.mkdtempSync(join(tmpdir(), "castle-archive-"));
const add = (file, path, mode) => {
  fs.mkdirSync(dirname(join(folder, name, path)), { recursive: true });
  fs.copyFileSync(file, join(folder, name, path));
  fs.chmodSync(join(folder, name, path), mode);
};
try {
  run("npm", "pack", "--silent", "--pack-destination", folder);
  process.umask(0o022);
  // Only the launcher is in bin, so that the PATH gets no other node.
  add(join(root, "scripts/archive-launcher.sh"), "bin/castle", 0o755);
  add(join(root, "LICENSE"), "LICENSE", 0o644);
  add(process.execPath, "libexec/node/node", 0o755);
  add(license, "libexec/node/LICENSE", 0o644);
  run("tar", "-xzf", join(folder, `${packageName}-${version}.tgz`), "-C", folder);
  fs.renameSync(join(folder, "package"), join(folder, name, "libexec/castle"));
  add(join(folder, name, "libexec/castle/dist/THIRD-PARTY-LICENSES.txt"), "THIRD-PARTY-LICENSES.txt", 0o644);
  // If root unpacks the archive, the files must not belong to whoever has the builder's user ID.
  const owner = run("tar", "--version").includes("GNU")
    ? ["--owner=0", "--group=0"]
    : ["--uid=0", "--gid=0", "--no-xattrs"];
  run("tar", "-czf", `${name}.tar.gz`, "--numeric-owner", ...owner, "-C", folder, name);
  console.log(`${name}.tar.gz`);
} finally {
  fs.rmSync(folder, { recursive: true, force: true });
}
