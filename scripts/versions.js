// npm run versions: queries the Go module proxy for newer releases of the programs that `parts/` pins.
import { execFile } from "node:child_process";
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const parts = fileURLToPath(new URL("../parts/", import.meta.url));
const files = (await readdir(parts, { recursive: true })).filter((file) => /^[^/]+\/[^/]+\.mod$/.test(file));
const rows = await Promise.all(files.sort().map(compareWithUpstream));
console.log(formatTable([["PINS", "MODULE", "PINNED", "SAME MINOR", "NEWEST"], ...rows.flat()]));

async function compareWithUpstream(file) {
  const modules = programModules(await readFile(join(parts, file), "utf8"));
  return Promise.all(
    modules.map(async ({ path, version }) => {
      const releases = await listReleases(path);
      if (releases === undefined) return [file, path, version, "not listed", "not listed"];
      const minor = `${version.split(".", 2).join(".")}.`;
      const patch = releases.findLast((release) => release.startsWith(minor));
      return [file, path, version, ...[patch, releases.at(-1)].map((newer) => formatNewer(newer, version))];
    }),
  );
}

/** Modules of the programs that go.mod lists as tools, and those that castle's own programs import. */
function programModules(text) {
  const tools = [...text.matchAll(/^(?:tool|\t)\s*([^\s()]+)$/gm)].map(([, path]) => path);
  const required = [...text.matchAll(/^(?:require|\t)\s*(\S+) (v\S+)( \/\/ indirect)?$/gm)].map(
    ([, path, version, indirect]) => ({ path, version, isDirect: indirect === undefined }),
  );
  const owners = tools.map((tool) =>
    required
      .filter(({ path }) => tool === path || tool.startsWith(`${path}/`))
      .reduce((one, other) => (other.path.length > one.path.length ? other : one)),
  );
  return [...new Set([...owners, ...required.filter(({ isDirect }) => isDirect)])];
}

/** Oldest first, without prereleases; undefined if the proxy lists none. */
async function listReleases(path) {
  const env = { ...process.env, GOFLAGS: "-mod=mod" };
  const listing = promisify(execFile)("go", ["list", "-m", "-versions", path], { cwd: "/", env });
  const { stdout } = await listing.catch(() => ({ stdout: undefined }));
  return stdout?.split(/\s+/).filter((version) => /^v\d+\.\d+\.\d+$/.test(version));
}

function formatNewer(newest, version) {
  return newest === undefined || newest === version ? "-" : newest;
}

function formatTable(table) {
  const widths = table[0].map((_, column) => Math.max(...table.map((row) => row[column].length)));
  return table
    .map((row) =>
      row
        .map((cell, column) => cell.padEnd(widths[column]))
        .join("  ")
        .trimEnd(),
    )
    .join("\n");
}
