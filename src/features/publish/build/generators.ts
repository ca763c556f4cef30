import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { exists } from "../../../support/exists.ts";
import { parseJson } from "../../../support/json.ts";
import type { SiteBuild } from "../release.ts";

/**
 * Name, pattern of its files or its "npm:PACKAGE", build command, default output. The first match counts, so Vite comes
 * after the generators that use it.
 */
const GENERATORS: readonly (readonly [string, RegExp, string, string])[] = [
  ["Hugo", /^hugo\.(?:toml|ya?ml|json)$|^config\/_default$|^archetypes$/, "hugo", ""],
  ["MkDocs", /^mkdocs\.ya?ml$/, "mkdocs build", "site"],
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
  ["Jekyll", /^_(?:config\.ya?ml|posts|drafts|layouts)$/, "jekyll build", "_site"],
  ["Pelican", /^pelicanconf\.py$/, "pelican", "output"],
  ["mdBook", /^book\.toml$/, "mdbook build", "book"],
  ["Quarto", /^_quarto\.ya?ml$/, "quarto render", "_site"],
  ["Sphinx", /^conf\.py$/, "sphinx-build -M html . _build", "_build/html"],
  ["Sphinx", /^docs\/conf\.py$/, "sphinx-build -M html docs _build", "_build/html"],
  ["Zola", /^zola\.toml$|^config\.toml\+templates$/, "zola build", "public"],
  ["Hugo", /^config\.(?:toml|ya?ml|json)\+(?:content|layouts|themes)$/, "hugo", ""],
  ["Vite", /^vite\.config\.|^npm:vite$/, "npx vite build", "dist"],
];

/** Commands that install npm packages, by lock file. */
const INSTALLERS = Object.entries({
  "package-lock.json": "npm ci",
  "pnpm-lock.yaml": "pnpm install --frozen-lockfile",
  "yarn.lock": "yarn install --frozen-lockfile",
});

const section = z.record(z.string(), z.unknown()).catch({});
const npmPackage = z.object({ scripts: section, dependencies: section, devDependencies: section });

/** The generator whose source is in a folder, with its usual build. */
export async function findGenerator(folder: string): Promise<{ name: string; build: SiteBuild } | undefined> {
  const list = (path: string) => readdir(join(folder, path)).catch((): string[] => []);
  const [top, docs, config] = await Promise.all([list("."), list("docs"), list("config")]);
  const npm = npmPackage.safeParse(
    parseJson(await readFile(join(folder, "package.json"), "utf8").catch(() => "")),
  ).data;
  const marks = [
    ...top,
    ...docs.map((name) => `docs/${name}`),
    ...config.map((name) => `config/${name}`),
    ...Object.keys({ ...npm?.dependencies, ...npm?.devDependencies }).map((name) => `npm:${name}`),
    // A file named config counts only beside a generator's folder.
    ...top.flatMap((file) => (file.startsWith("config.") ? top.map((name) => `${file}+${name}`) : [])),
  ];
  const [name, , usual = "", output = ""] =
    GENERATORS.find(([, mark]) => marks.some((one) => mark.test(one))) ?? [];
  if (name === undefined) return undefined;
  if (name === "Hugo") return { name, build: { kind: "hugo" } };
  const install = INSTALLERS.find(([file]) => top.includes(file))?.[1] ?? "npm install";
  // Nuxt's script builds a server.
  const script = npm?.scripts["build"] === undefined || name === "Nuxt" ? usual : "npm run build";
  const command = usual.startsWith("npx ") ? ["sh", "-c", `${install} && ${script}`] : usual.split(" ");
  return { name, build: { kind: "command", command, output } };
}

/** A generator's source has drafts and templates, which are not for visitors. @throws CastleError build/source-tree */
export async function assertFinishedPages(folder: string): Promise<void> {
  const name = (await findGenerator(folder))?.name;
  if (name === undefined && (await exists(join(folder, "index.html")))) return;
  throw new CastleError("build/source-tree", {
    message: `The site's whole folder would be published without a build, but it ${name === undefined ? "has no home page (index.html)" : `is source for ${name}`}; nothing was pushed`,
    hint: `set build and output in castle.lock${name === undefined ? "" : ", which castle publish --lock does for you"}; if a subfolder has the finished pages: castle publish --lock --pages FOLDER`,
  });
}
