import { readdir, readFile, realpath } from "node:fs/promises";
import { join, sep } from "node:path";
import { unescape } from "node:querystring";
import { memoize } from "../../../support/memoize.ts";
import { ANY_HOST, findReference, LOADED, moveIntoFolder } from "./site-address.ts";

/**
 * Moves a site below the path that it was built for. A custom build can get its base URL from any flag or file, so
 * the URL is inferred from the output. For the same reason, a different host is only a warning.
 * @param work the build's folder; nothing outside of it is moved
 */
export async function placeOutput(
  output: string,
  { work, host }: { readonly work: string; readonly host?: string | undefined },
): Promise<{ readonly prefix: string; readonly warnings: readonly string[] }> {
  const folder = await realpath(output).catch(() => "");
  const base = folder.startsWith(`${await realpath(work)}${sep}`) ? await inferBase(folder, host) : undefined;
  if (base === undefined) return { prefix: "", warnings: [] };
  const warnings: string[] = [];
  if (host !== undefined && base.host !== undefined) {
    const found = await findReference(folder, base.host);
    const example = found === undefined ? "" : ` (${found.page} links to ${found.address})`;
    warnings.push(
      `The site was built for ${base.host} but is served at ${host}${example}. Set its baseURL to https://${host}/, then commit and push`,
    );
  }
  if (base.prefix !== "") await moveIntoFolder(folder, base.prefix);
  return { prefix: base.prefix, warnings };
}

interface Base {
  /** Undefined for the site's own host. */
  readonly host: string | undefined;
  readonly prefix: string;
}

async function inferBase(output: string, host: string | undefined): Promise<Base | undefined> {
  const read = (name: string) => readFile(join(output, name), "utf8").catch(() => "");
  const home = await read("index.html");
  if (home === "") return undefined;
  const tags = home.match(/<(?:a|base|img|link|meta|script)\b[^>]*>/gi) ?? [];
  const select = (isWanted: (tag: string) => boolean) =>
    parseUrls(tags.filter(isWanted).join(""), /\s(?:href|src|content)\s*=\s*["']?([^\s"'>]+)/gi);
  const declared = [
    ...parseUrls(await read("sitemap.xml"), /<loc>\s*([^<\s]+)/g),
    ...select((tag) => /^<base|=["']?(?:canonical|og:url)\b/i.test(tag)),
  ];
  const assets = select((tag) => /^<(?:img|script)/i.test(tag) || LOADED.test(tag));
  const links = select((tag) => /^<a/i.test(tag));
  const isLocal = ({ hostname }: URL) => hostname === ANY_HOST || hostname === host?.toLowerCase();
  const names = new Set(await readdir(output, { recursive: true }));
  const vote = (urls: readonly URL[], paths = names): Base | undefined => {
    const [prefix, [url] = []] = findCommonPrefix(urls, paths) ?? [];
    if (prefix === undefined || url === undefined) return undefined;
    return { prefix, host: isLocal(url) ? undefined : url.hostname };
  };
  // Any URL could be that of the home page, so this counts only if the site declares it.
  const bases = [vote(declared, new Set([...names, ""])), vote(assets.filter(isLocal))];
  return (
    bases.find((base) => base !== undefined && base.prefix !== "") ??
    bases.find((base) => base !== undefined) ??
    vote(links.filter(isLocal))
  );
}

/** Skips relative URLs, which work below any path. */
function parseUrls(text: string, pattern: RegExp): URL[] {
  const root = `http://${ANY_HOST}/`;
  return [...text.matchAll(pattern)].flatMap(([, url = ""]) =>
    /^(?:https?:)?\//i.test(url) && URL.canParse(url, root) ? [new URL(url, root)] : [],
  );
}

/** The shortest prefix whose removal maps the most URLs to paths of the site, and those URLs. */
function findCommonPrefix(urls: readonly URL[], paths: ReadonlySet<string>): [string, URL[]] | undefined {
  const matches = new Map<string, URL[]>();
  for (const url of urls) {
    const parts = unescape(url.pathname)
      .split("/")
      .filter((part) => part !== "");
    if (parts.some((part) => part.startsWith("."))) continue;
    for (let length = 0; length <= parts.length; length += 1) {
      const rest = parts.slice(length).join("/");
      if (!paths.has(rest.replace(/^index\.html$/, "")) && !paths.has(`${rest}.html`)) continue;
      const prefix = parts.slice(0, length).join("/");
      memoize(matches, prefix, () => []).push(url);
    }
  }
  return [...matches].toSorted(([a, one], [b, other]) => other.length - one.length || a.length - b.length)[0];
}
