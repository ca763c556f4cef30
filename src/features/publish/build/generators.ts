import { readdir, readFile } from "node:fs/promises";
import { join, posix } from "node:path";
import { z } from "zod";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { exists } from "../../../support/exists.ts";
import { parseJson } from "../../../support/json.ts";
import type { SiteBuild } from "../../../formats/site-lock.ts";

/** Ruby cannot read UTF-8 in the C locale, and themes leave out parts of a site that is not for production. */
const JEKYLL = "env LC_ALL=C.UTF-8 JEKYLL_ENV=production jekyll build";
/** By default, Pelican writes drafts to the output. */
const PELICAN = [
  "-o output -e",
  ...["", "LANG_", "PAGE_", "PAGE_LANG_"].map((kind) => `DRAFT_${kind}SAVE_AS=""`),
];
const SPHINX_FOLDERS = [".", "source", "doc", "docs", "doc/source", "docs/source"];

type Generator = readonly [name: string, mark: RegExp, command: string, output: string];

/**
 * A mark is a file, or "npm:PACKAGE". The first match counts, so Vite comes after the generators that use it. Commands
 * name the output where they can, because the site's settings may use that folder for the source.
 */
const GENERATORS: readonly Generator[] = [
  ["Hugo", /^hugo\.(?:toml|ya?ml|json)$|^config\/_default$|^archetypes$/, "hugo", ""],
  ["MkDocs", /^mkdocs\.ya?ml$/, "mkdocs build -d site", "site"],
  ["Astro", /^astro\.config\.|^npm:astro$/, "npx astro build", "dist"],
  ["Eleventy", /^\.?eleventy\.(?:config\.)?[cm]?js$|^npm:@11ty\/eleventy$/, "npx @11ty/eleventy", "_site"],
  ["Docusaurus", /^docusaurus\.config\./, "npx docusaurus build", "build"],
  ["VitePress", /^\.vitepress$/, "npx vitepress build", ".vitepress/dist"],
  ["VitePress", /^docs\/\.vitepress$/, "npx vitepress build docs", "docs/.vitepress/dist"],
  ["Gatsby", /^gatsby-config\./, "npx gatsby build", "public"],
  ["Hexo", /^npm:hexo$/, "npx hexo generate", "public"],
  ["Next.js", /^next\.config\.|^npm:next$/, "npx next build", "out"],
  ["Nuxt", /^nuxt\.config\./, "npx nuxt generate", ".output/public"],
  ["SvelteKit", /^npm:@sveltejs\/kit$/, "npx vite build", "build"],
  ["Jekyll", /^_(?:config\.ya?ml|posts|drafts|layouts)$/, `${JEKYLL} -s . -d _site`, "_site"],
  ["Pelican", /^publishconf\.py$/, `pelican -s publishconf.py ${PELICAN.join(" ")}`, "output"],
  ["Pelican", /^pelicanconf\.py$/, `pelican ${PELICAN.join(" ")}`, "output"],
  ["mdBook", /^book\.toml$/, "mdbook build -d book", "book"],
  ["Quarto", /^_quarto\.ya?ml$/, "quarto render --output-dir _site", "_site"],
  ["Zola", /^zola\.toml$|^config\.toml\+base_url$/, "zola build --force -o public", "public"],
  ["Hugo", /^config\.(?:toml|ya?ml|json)\+(?:content|layouts|themes|go\.mod)$/, "hugo", ""],
  ["Vite", /^vite\.config\.|^npm:vite$/, "npx vite build", "dist"],
  ...SPHINX_FOLDERS.map((folder): Generator => {
    const mark = new RegExp(`^${posix.join(folder, "conf")}\\.py$`);
    return ["Sphinx", mark, `sphinx-build -M html ${folder} _build`, "_build/html"];
  }),
  ["Jekyll", /^docs\/_(?:posts|drafts|layouts|config\.ya?ml)$/, `${JEKYLL} -s docs -d _site`, "_site"],
];

/** Commands that install npm packages, by lock file. */
const INSTALLERS = Object.entries({
  "package-lock.json": "npm ci",
  "pnpm-lock.yaml": "pnpm install --frozen-lockfile",
  "yarn.lock": "yarn install --frozen-lockfile",
});

/** The output folder in the settings of Astro and Vite (`outDir`), or of Eleventy (`dir.output`). */
const CONFIGURED_OUTPUT =
  /^(?!\s*\/\/).*\b(?:outDir|dir:\s*\{[^}]*\boutput):\s*["'](?:\.\/)?(\w[\w/-]*)["']/m;

const section = z.record(z.string(), z.unknown()).catch({});
const npmPackage = z.object({ scripts: section, dependencies: section, devDependencies: section });

/** The generator whose source is in a folder, with its usual build. */
export async function findGenerator(folder: string): Promise<{ name: string; build: SiteBuild } | undefined> {
  const read = (path: string) => readFile(join(folder, path), "utf8").catch(() => "");
  const lists = [...SPHINX_FOLDERS, "config"].map(async (path) =>
    (await readdir(join(folder, path)).catch((): string[] => [])).map((name) => posix.join(path, name)),
  );
  const files = (await Promise.all(lists)).flat();
  const npm = npmPackage.safeParse(parseJson(await read("package.json"))).data;
  const marks = [
    ...files,
    ...Object.keys({ ...npm?.dependencies, ...npm?.devDependencies }).map((name) => `npm:${name}`),
    // A file named config counts only beside a generator's folder, or with Zola's required key.
    ...files.flatMap((file) => (file.startsWith("config.") ? files.map((name) => `${file}+${name}`) : [])),
    ...(/^(?:(?!\s*\[).*\r?\n)*base_url\s*=/.test(await read("config.toml")) ? ["config.toml+base_url"] : []),
  ];
  const found = GENERATORS.find(([, mark]) => marks.some((one) => mark.test(one)));
  if (found === undefined) return undefined;
  const [name, mark, usual, output] = found;
  if (name === "Hugo") return { name, build: { kind: "hugo" } };
  if (!usual.startsWith("npx ")) {
    const command = files.includes("Gemfile") ? usual.replace("jekyll", "bundle exec jekyll") : usual;
    return { name, build: { kind: "command", command: command.split(" "), output } };
  }
  const install = INSTALLERS.find(([file]) => files.includes(file))?.[1] ?? "npm install";
  const script = npm?.scripts["build"];
  // Nuxt's script builds a server, and VitePress often documents a package that has its own build.
  const isForSite =
    typeof script === "string" && name !== "Nuxt" && (name !== "VitePress" || script.includes("vitepress"));
  const command = ["sh", "-c", `${install} && ${isForSite ? "npm run build" : usual}`];
  const settings = await read(files.find((file) => mark.test(file)) ?? ".");
  return {
    name,
    build: { kind: "command", command, output: CONFIGURED_OUTPUT.exec(settings)?.[1] ?? output },
  };
}

/**
 * A generator's source has drafts and templates, which are not for visitors.
 * @param pages the folder to publish without a build, relative to the site's
 * @throws CastleError build/source-tree
 */
export async function assertFinishedPages(site: string, pages = "."): Promise<void> {
  const folder = join(site, pages);
  const name = (await findGenerator(folder))?.name;
  if (name === undefined && (await exists(join(folder, "index.html")))) return;
  throw new CastleError("build/source-tree", {
    message: `${pages === "." ? "The site's whole folder" : `The folder ${pages}`} would be published without a build, but it ${name === undefined ? "has no home page (index.html)" : `is source for ${name}`}; nothing was pushed`,
    hint: `set build and output in castle.lock${name === undefined ? "" : ", which castle publish --lock does for you"}; if a subfolder has the finished pages: castle publish --lock --pages FOLDER`,
  });
}
