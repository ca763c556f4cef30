// Finds the libraries in esbuild's bundles, and their licenses. See docs/concepts/decisions/bundle.md.
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";

const PACKAGE_FOLDER = /^(.*\/)?node_modules\/(@[^/]+\/)?[^/]+/;
const LICENSE_FILE = /^(un)?licen[sc]e|^copying/i;
const NOTICE_FILE = /^(copyright)?notice/i;
const RULE = "=".repeat(80);
const byCodeUnit = (one, other) => Number(one > other) - Number(one < other);

/**
 * The packages that the builds have read, sorted by path.
 * A `path` is a key of package-lock.json, such as "node_modules/npm-run-path/node_modules/path-key".
 */
export function findLibraries(root, metafiles) {
  const packages = new Map();
  for (const input of metafiles.flatMap(({ inputs }) => Object.keys(inputs))) {
    const file = relative(root, resolve(input));
    const folder = PACKAGE_FOLDER.exec(file)?.[0];
    if (folder === undefined) continue;
    const inner = packages.get(folder) ?? new Set();
    for (let parent = dirname(file); parent.length > folder.length; parent = dirname(parent))
      inner.add(join(root, parent));
    packages.set(folder, inner);
  }
  return [...packages.keys()].toSorted(byCodeUnit).map((folder) => {
    const manifest = JSON.parse(readFileSync(join(root, folder, "package.json"), "utf8"));
    return {
      name: manifest.name,
      version: manifest.version,
      license: manifest.license ?? manifest.licenses?.map(({ type }) => type).join(" OR ") ?? "unknown",
      path: folder.slice(folder.indexOf("node_modules/")),
      folder: join(root, folder),
      // A library may contain another project's code with its own license, as undici does in lib/web/fetch.
      subfolders: [...packages.get(folder)].toSorted(byCodeUnit),
    };
  });
}

/** The license and the notices of each library. Libraries with the same text share a section. */
export function renderLicenses(root, libraries) {
  const sections = new Map();
  const missing = [];
  for (const library of libraries) {
    const title = `${library.name} ${library.version} (${library.license})`;
    const licenses = readFiles(library.folder, LICENSE_FILE);
    // Unlike MIT and BSD, this license names no copyright holder, so castle's copy has the same terms.
    if (licenses.length === 0 && library.license === "Apache-2.0") licenses.push(readApacheTerms(root));
    if (licenses.length === 0) missing.push(title);
    const nested = library.subfolders.flatMap((folder) => readFiles(folder, LICENSE_FILE));
    const text = [...new Set([...licenses, ...nested, ...readFiles(library.folder, NOTICE_FILE)])].join(
      "\n\n",
    );
    sections.set(text, (sections.get(text) ?? new Set()).add(title));
  }
  if (missing.length > 0)
    throw new Error(
      `These libraries have no license text, so castle cannot bundle them: ${missing.join(", ")}`,
    );
  const parts = [...sections].map(([text, titles]) => [RULE, ...titles, RULE, "", text].join("\n"));
  return `${["castle bundles the following libraries, under these licenses.", ...parts].join("\n\n")}\n`;
}

function readFiles(folder, pattern) {
  return readdirSync(folder, { withFileTypes: true })
    .filter((entry) => entry.isFile() && pattern.test(entry.name))
    .map(({ name }) => name)
    .toSorted()
    .map((name) => readFileSync(join(folder, name), "utf8").replaceAll("\r\n", "\n").trimEnd())
    .filter((text) => text !== "");
}

function readApacheTerms(root) {
  return readFileSync(join(root, "LICENSE"), "utf8").split("APPENDIX:")[0].trimEnd();
}
