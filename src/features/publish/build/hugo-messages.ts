import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { messagesOf, stripFolder } from "./site-program.ts";

const FIX = "fix the site, then commit and push";
const PUBLISH = "then commit and push";

interface FailedBuild {
  /** Hugo's output. */
  readonly message: string;
  /** The exported commit. */
  readonly tree: string;
  /** Version of the Hugo that failed. */
  readonly version: string;
}

/**
 * Suggests a fix for a failed build. Most sites that fail need something that is not in their commit, or are older
 * than Hugo.
 */
export async function hugoHint(build: FailedBuild): Promise<string> {
  const { message, version } = build;
  const hosts = deniedHosts(message);
  if (hosts.length > 0) {
    return `the build cannot download files by default: add them to the site's assets, or allow their hosts in castle.lock: remote: [${hosts.join(", ")}]; ${PUBLISH}`;
  }
  const [, theme] = /module "([^"]+)" not found in "[^"]*themes/.exec(message) ?? [];
  if (theme !== undefined) {
    return `the theme is not in the commit: git submodule add THEME-URL themes/${theme}; ${PUBLISH}`;
  }
  const [, shortcode] = /template for shortcode "([^"]+)" not found/.exec(message) ?? [];
  if (shortcode !== undefined) {
    return `the shortcode ${shortcode} comes from a theme that is missing or not enabled: run git submodule update --init and set theme in the site's configuration; ${PUBLISH}`;
  }
  if (/failed to (?:download modules|get \[)/.test(message)) {
    const go = /"go" not found/.test(message) ? "put Go on PATH to download them" : "check the error from Go";
    return `the site uses Hugo modules: ${go}, or vendor them: hugo mod vendor && git add -f _vendor; ${PUBLISH}`;
  }
  if (/\b(?:POSTCSS|TAILWINDCSS|BABEL): .*(?:not found|not whitelisted)/.test(message)) {
    return `the site needs npm packages: in castle.lock, set build: [sh, -c, "npm ci && hugo --minify"] and output: public; ${PUBLISH}`;
  }
  const named = await namedVersion(build.tree);
  if (named !== undefined && named.version !== version) {
    return `${FIX}; or use the Hugo version from ${named.file}: set hugo: "${named.version}" in castle.lock and put that version on PATH`;
  }
  if (!REMOVED.test(message)) return FIX;
  return `the site may be older than Hugo ${version}: update its theme, or set hugo: "VERSION" in castle.lock to the version it needs and put that version on PATH; ${PUBLISH}`;
}

/** Messages of Hugo about features that it has removed. */
const REMOVED =
  /no such template "_internal\/|function "\w+" not defined|can't evaluate field \w+ in type|deprecated .*Hugo v|security\.allowContent/;

/**
 * Warns about files that Hugo was not allowed to download; most themes continue without them.
 * @param output of a build that succeeded
 */
export function remoteWarnings(output: string): readonly string[] {
  const hosts = deniedHosts(output);
  if (hosts.length === 0) return [];
  return [
    `The build was not allowed to download some files. To allow it, add this line to castle.lock: remote: [${hosts.join(", ")}]`,
  ];
}

function deniedHosts(message: string): readonly string[] {
  const denied = message.matchAll(
    /access denied: "([^"]+)" is not whitelisted in policy "security\.http\.urls"/g,
  );
  const hosts = [...denied].flatMap(([, url = ""]) => (URL.canParse(url) ? [new URL(url).host] : []));
  return [...new Set(hosts)];
}

/** Files in which sites name their version of Hugo: for other hosts, for CI, and for version managers. */
const BUILD_FILES =
  /^(?:netlify\.toml|vercel\.json|\.gitlab-ci\.yml|\.tool-versions|\.?mise\.toml|Dockerfile)$/;
const WORKFLOWS = [".github/workflows", ".forgejo/workflows", ".gitea/workflows"];

/** The version of Hugo in the site's configuration for another builder, if there is one. */
async function namedVersion(
  tree: string,
): Promise<{ readonly file: string; readonly version: string } | undefined> {
  const list = async (folder: string) =>
    (await readdir(join(tree, folder)).catch((): string[] => [])).toSorted();
  const top = (await list("")).filter((name) => BUILD_FILES.test(name));
  const workflows = await Promise.all(
    WORKFLOWS.map(async (folder) => (await list(folder)).map((name) => `${folder}/${name}`)),
  );
  for (const file of [...top, ...workflows.flat()]) {
    const text = await readFile(join(tree, file), "utf8").catch(() => "");
    // HUGO_VERSION = "0.111.3", hugo-version: 0.111, hugo extended_0.111.3, image: hugomods/hugo:std-0.111.3
    const [, version] = /hugo[^\n#]{0,30}?\b(?:extended_|v)?(0\.\d{2,3}(?:\.\d+)?)\b/i.exec(text) ?? [];
    if (version !== undefined) return { file, version: /\.\d+\./.test(version) ? version : `${version}.0` };
  }
  return undefined;
}

/** Warnings to show: a theme may repeat one for every page. */
const MAX_SHOWN_WARNINGS = 20;

/** Without its theme, Hugo still finishes the build, and only warnings mention the missing layouts. */
export function isMissingHomeLayout(warning: string): boolean {
  return /found no layout file .* for kind "home"/.test(warning);
}

/**
 * Hugo's warnings, with file and line relative to the site. A message may have several lines. Hugo prints them in any
 * order, so the warning about a missing theme is put first, where shortening the list cannot drop it.
 * @param output of both streams
 */
export function parseHugoWarnings(output: string, tree: string): readonly string[] {
  const found = messagesOf(stripFolder(output, tree), /^WARN\s/).map((message) =>
    message.replace(/^WARN\s+(?:\d{4}\/\d\d\/\d\d \d\d:\d\d:\d\d )?/, "Hugo: "),
  );
  const messages = [...new Set([...found.filter(isMissingHomeLayout), ...found])];
  const more = messages.length - MAX_SHOWN_WARNINGS;
  return more > 0 ? [...messages.slice(0, MAX_SHOWN_WARNINGS), `Hugo: ${more} more warnings`] : messages;
}
