// Bundles src into dist, splitting at dynamic imports. See docs/concepts/decisions/bundle.md.
import "../bin/check-node.js";
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { cp, readdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import * as esbuild from "esbuild";
import { findLibraries, renderLicenses } from "./libraries.js";

/** How long files from earlier builds remain, in milliseconds, because a running command may still load them. */
const KEPT = 24 * 60 * 60_000;

/** Runtime assets, which are copied next to the bundle. */
const READ = [
  "src/clients/talos/proto",
  "src/lab/lan/discovery/cluster.proto",
  "src/manifests/read/schema/kubernetes.json",
  "src/manifests/read/schema/platform.json",
];

/** `git archive`, which also makes the downloads of Git hosts, fills this in: see .gitattributes. */
const ARCHIVED_COMMIT = "$Format:%H$";

const root = fileURLToPath(new URL("..", import.meta.url));
const dist = join(root, "dist");

const FOR_NODE = {
  bundle: true,
  format: "esm",
  platform: "node",
  target: "node20.19",
  minifyWhitespace: true,
  minifySyntax: true,
  // ssh2 works without its native addons, and needs its folder only for a Windows program.
  external: ["cpu-features", "*.node"],
  define: { __dirname: '"."' },
  // CommonJS packages need `require` to load built-in modules.
  banner: {
    js: 'import { createRequire as requireFrom } from "node:module"; const require = requireFrom(import.meta.url);',
  },
  logLevel: "warning",
};

/** What each build has read, for the list of libraries. */
const metafiles = [];

await build({
  ...FOR_NODE,
  entryPoints: [join(root, "src/cli/main.ts")],
  outdir: dist,
  chunkNames: "[name]-[hash]",
  splitting: true,
  sourcemap: true,
  sourcesContent: false,
});
// The program that watches a volume on its node. It is passed to `node --eval`.
await build({
  ...FOR_NODE,
  entryPoints: [join(root, "src/features/backup/agent/watcher/main.ts")],
  outfile: join(dist, "watcher.js"),
});
// The programs that run in the cluster, in the format that src/cluster/volumes/agent-bundle.ts unpacks.
for (const entry of await readdir(join(root, "src/features/backup/agent"))) {
  if (!entry.endsWith(".main.ts")) continue;
  const entryPoints = [join(root, "src/features/backup/agent", entry)];
  const { outputFiles } = await build({ ...FOR_NODE, entryPoints, write: false });
  const files = {
    "main.mjs": outputFiles[0].text,
    "watcher.js": await readFile(join(dist, "watcher.js"), "utf8"),
  };
  for (const name of (await readdir(join(root, "src/clients/talos"), { recursive: true })).toSorted()) {
    if (name.endsWith(".proto")) files[name] = await readFile(join(root, "src/clients/talos", name), "utf8");
  }
  const file = join(dist, `agent-${entry.replace(".main.ts", "")}.gz`);
  await writeFile(file, gzipSync(JSON.stringify(files)));
}
// The dashboard's page, for browsers: `castle dashboard` serves the folder.
await build({
  entryPoints: ["app.tsx", "style.css", "index.html", "icon.svg"].map((name) =>
    join(root, "dashboard", name),
  ),
  outdir: join(dist, "dashboard"),
  loader: { ".html": "copy", ".svg": "copy" },
  bundle: true,
  minify: true,
  format: "esm",
  platform: "browser",
  target: ["chrome123", "firefox120", "safari17.5"],
  external: ["icon.svg"],
  tsconfig: join(root, "dashboard/tsconfig.json"),
  logLevel: "warning",
});
for (const path of READ) {
  await cp(join(root, path), join(dist, path.split("/").at(-1)), { recursive: true });
}
const libraries = findLibraries(root, metafiles);
await writeFile(join(dist, "THIRD-PARTY-LICENSES.txt"), renderLicenses(root, libraries));
await writeFile(
  join(dist, "libraries.json"),
  `${JSON.stringify(libraries, ["name", "version", "license", "path"], 2)}\n`,
);
await writeFile(join(dist, "commit.txt"), findCommit());
for (const name of await readdir(dist)) {
  const { mtimeMs } = await stat(join(dist, name));
  if (Date.now() - mtimeMs > KEPT) await rm(join(dist, name), { recursive: true });
}

async function build(options) {
  const result = await esbuild.build({ ...options, metafile: true });
  metafiles.push(result.metafile);
  return result;
}

/** The commit for `castle --version`, with ".dirty" if tracked files have changed. Empty if it is unknown. */
function findCommit() {
  if (/^[\da-f]+$/.test(ARCHIVED_COMMIT)) return ARCHIVED_COMMIT.slice(0, 8);
  // Without this check, Git would report a repository that contains the folder.
  if (!existsSync(join(root, ".git"))) return "";
  const git = (...args) => spawnSync("git", args, { cwd: root, encoding: "utf8" }).stdout?.trim() ?? "";
  const commit = git("rev-parse", "--verify", "--quiet", "HEAD").slice(0, 8);
  // npm may rewrite the lock file when it installs from a Git URL.
  const changes = git("status", "--porcelain", "--untracked-files=no", "--", ".", ":!package-lock.json");
  return commit === "" || changes === "" ? commit : `${commit}.dirty`;
}
