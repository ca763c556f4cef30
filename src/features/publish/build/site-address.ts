import { mkdir, readdir, readFile, rename, symlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { CastleError } from "../../../support/errors/castle-error.ts";

/** The address that a site is built for. */
interface PageAddress {
  /** As in the site's configuration. */
  readonly baseURL: string;
  /** Undefined if links have no host. */
  readonly host: string | undefined;
  /** Decoded, without slashes at its ends; empty for the host's root. */
  readonly folder: string;
}

/** Placeholder host for relative addresses. */
export const ANY_HOST = "any-host.invalid";

/** @throws CastleError build/base-url for an address that browsers would take for a relative one */
export function parseBaseURL(baseURL: string): PageAddress {
  const isRelative = !/^(?:[a-z][a-z0-9+.-]*:)?\/\//i.test(baseURL);
  const parsed = URL.canParse(baseURL, `http://${ANY_HOST}/`)
    ? new URL(baseURL, `http://${ANY_HOST}/`)
    : undefined;
  if (parsed === undefined || (isRelative && baseURL !== "" && !baseURL.startsWith("/"))) {
    throw new CastleError("build/base-url", {
      message: `the site's baseURL is ${baseURL}, which lacks https://, so its links would be broken. Nothing was pushed`,
      hint: `set baseURL to https://${baseURL.replace(/^[a-z]*:\/*/i, "")} in the site's configuration, then commit and push`,
      details: { baseURL },
    });
  }
  return {
    baseURL,
    host: isRelative ? undefined : parsed.hostname,
    folder: decodeURIComponent(parsed.pathname).replaceAll(/^\/+|\/+$/g, ""),
  };
}

/**
 * The base URL in the site's settings, if it is unambiguous; undefined: only Hugo knows.
 * @param texts of all files that can hold settings
 */
export function findPlainBaseURL(texts: readonly string[]): string | undefined {
  const values = new Set(
    texts.flatMap((text) =>
      [...text.matchAll(/baseurl["']?[ \t]*[=:][ \t]*(?:"([^"\n]*)"|'([^'\n]*)'|([^\s,#]*))/gi)].map(
        ([, double, single, bare]) => double ?? single ?? bare ?? "",
      ),
    ),
  );
  const [only = "", ...others] = values;
  const isPlain = only === "" || only === "/" || /^https?:\/\/[a-z0-9.-]+\/?$/i.test(only);
  return others.length === 0 && isPlain ? only : undefined;
}

/**
 * Moves the pages into the folder that their links contain. Links at the root lead to the same pages, because an
 * ingress may strip the folder from the address.
 */
export async function moveIntoFolder(output: string, folder: string): Promise<void> {
  const [first = ""] = folder.split("/");
  const aside = `${output}.root`;
  await rename(output, aside);
  await mkdir(dirname(join(output, folder)), { recursive: true });
  await rename(aside, join(output, folder));
  for (const name of await readdir(join(output, folder))) {
    if (name.toLowerCase() !== first.toLowerCase()) await symlink(join(folder, name), join(output, name));
  }
}

/**
 * Rejects a site with a host for each language: Hugo builds each of them for the root of its host.
 * @param baseURLs by language
 * @throws CastleError build/base-url
 */
export function assertOneHost(baseURLs: ReadonlyMap<string, string>): void {
  if (new Set(baseURLs.values()).size < 2) return;
  const list = [...baseURLs].map(([language, baseURL]) => `${language} at ${baseURL}`);
  throw new CastleError("build/base-url", {
    message: `the site's languages have different base URLs (${list.join(", ")}), but castle supports one host per site. Nothing was pushed`,
    hint: "remove baseURL from the languages to serve each under a path such as /fr/, then commit and push",
    details: { baseURLs: Object.fromEntries(baseURLs) },
  });
}

/**
 * Rejects pages that send visitors to another host, by a link, a stylesheet or a picture.
 * @returns a warning if only search engines and feed readers get the other host
 * @throws CastleError build/base-url
 */
export async function assertSiteHost(
  output: string,
  { baseURL, host: named }: PageAddress,
  host: string,
): Promise<readonly string[]> {
  if (named === undefined || named.toLowerCase() === host.toLowerCase()) return [];
  const hint = `set baseURL to https://${host}/ in the site's configuration, then commit and push; or set the site's host to ${named}`;
  const found = await findReference(output, named);
  if (found === undefined) {
    return [
      `The site's baseURL is ${baseURL}, but it is served at ${host}: the pages work, but the feed, sitemap and canonical URLs point to ${named}`,
    ];
  }
  throw new CastleError("build/base-url", {
    message: `the site's baseURL is ${baseURL}, but it is served at ${host}: ${found.page} links to ${found.address}. Nothing was pushed`,
    hint,
    details: { baseURL, host, ...found },
  });
}

export interface PageReference {
  readonly page: string;
  readonly address: string;
}

/** The first address of that host that a browser would load or open, by the name of the page. */
export async function findReference(output: string, host: string): Promise<PageReference | undefined> {
  const names = await readdir(output, { recursive: true });
  const tag = /<(?:a|area|audio|form|iframe|img|input|link|script|source|track|video)\b[^>]*>/gi;
  const address = new RegExp(
    String.raw`\s(?:href|src|action|poster)\s*=\s*["']?((?:https?:)?//${host.replaceAll(/[^\w-]/g, String.raw`\$&`)}(?![\w.-])[^\s"'>]*)`,
    "i",
  );
  for (const page of names.filter((name) => /\.html?$/i.test(name)).toSorted()) {
    // A folder may be named like a page.
    const text = await readFile(join(output, page), "utf8").catch(() => "");
    for (const [element] of text.matchAll(tag)) {
      if (/^<link\b/i.test(element) && !LOADED.test(element)) continue;
      const found = address.exec(element)?.[1];
      if (found !== undefined) return { page, address: found };
    }
  }
  return undefined;
}

/** Links in a page's head that affect its appearance; the others are for machines. */
export const LOADED = /\srel\s*=\s*["']?[^"'>]*\b(?:stylesheet|preload|modulepreload|icon|manifest)\b/i;
