import { join } from "node:path";
import { unescape } from "node:querystring";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { exists } from "../../../support/exists.ts";
import { formatPaths } from "../source/source-problem.ts";
import type { HugoSettings } from "./hugo-settings.ts";
import type { BuiltPages } from "./site-program.ts";

/** Each with the setting that publishes such pages, and Hugo's name for their list. */
const KINDS = [
  { setting: "builddrafts", list: "drafts", name: "a draft" },
  { setting: "buildfuture", list: "future", name: "dated in the future" },
  { setting: "buildexpired", list: "expired", name: "expired" },
] as const;

const SETTING = new RegExp(KINDS.map(({ setting }) => setting).join("|"), "i");

/** Whether the site's settings mention drafts, future or expired pages. */
export function maySetUnpublished(texts: readonly string[]): boolean {
  return texts.some((text) => SETTING.test(text));
}

/**
 * Rejects drafts, future and expired pages in the output. They are only there if the site's configuration asks for
 * them, so Hugo only lists them in that case.
 * @param settings from `hugo config`
 * @throws CastleError build/unpublished-page
 */
export async function assertNoUnpublishedPages(
  output: string,
  settings: HugoSettings,
  hugo: (...args: string[]) => Promise<string>,
): Promise<void> {
  for (const { setting, list, name } of KINDS) {
    if (!settings[setting]) continue;
    const there: string[] = [];
    for (const { path, file } of parseHugoList(await hugo("list", list))) {
      if (await exists(join(output, file))) there.push(path);
    }
    if (there.length === 0) continue;
    throw new CastleError("build/unpublished-page", {
      message: `${formatPaths(there)} would be published but ${there.length === 1 ? "is" : "are"} ${name}: the site's configuration sets ${setting}. Nothing was pushed`,
      hint: `set ${setting} to false in the site's configuration, then commit and push`,
      details: { paths: there, setting },
    });
  }
}

/** Lists the pages that Hugo left out because of their dates, and those that expired after the commit. */
export async function warnOfDatedPages(
  { pages, prefix, listPages }: BuiltPages,
  committedAt: string,
  now = Date.now(),
): Promise<readonly string[]> {
  let list: string;
  try {
    list = (await listPages?.()) ?? "";
  } catch (error) {
    if (!isFailure(error)) throw error;
    // Other generators have a config.toml too.
    if (error.code === "command/missing") return [];
    return ["Could not check for future and expired pages; to see why, run: hugo list all"];
  }
  const committed = Date.parse(committedAt);
  const future: string[] = [];
  const expired: string[] = [];
  const overdue: string[] = [];
  for (const { path, file, isDraft, publishDate, expiryDate } of parseHugoList(list)) {
    // Hugo prints the year 1 for "never".
    const isExpired = !expiryDate.startsWith("0001") && Date.parse(expiryDate) < Math.max(now, committed);
    if (isDraft || !(isExpired || Date.parse(publishDate) > committed)) continue;
    const isBuilt = await exists(join(pages, prefix, file));
    if (isExpired) (isBuilt ? overdue : expired).push(`${path} (${expiryDate})`);
    else if (!isBuilt) future.push(`${path} (${publishDate})`);
  }
  const commit = 'git commit --allow-empty -m "Publish" && git push && castle publish';
  return [
    future.length > 0 &&
      `Pages dated after the commit (${committedAt}) were left out: ${future.join(", ")}. Once their date has passed, run: ${commit}`,
    expired.length > 0 && `Expired pages were left out: ${expired.join(", ")}`,
    overdue.length > 0 &&
      `Expired pages are still published: ${overdue.join(", ")}. To rebuild without them, run: ${commit}`,
  ].filter((warning) => warning !== false);
}

/** Hugo's CSV: path, slug, title, date, expiryDate, publishDate, draft, permalink, kind, section. */
function parseHugoList(text: string) {
  const all = parseCsv(text);
  // A launcher may print lines before Hugo's output.
  const [head = [], ...rows] = all.slice(all.findIndex((row) => row.includes("permalink")));
  return rows.flatMap((row) => {
    const read = (column: string) => row[head.indexOf(column)] ?? "";
    const url = read("permalink");
    if (url === "" || !URL.canParse(url, "http://site")) return [];
    return {
      path: read("path"),
      /** Its path in the output. */
      file: unescape(new URL(url, "http://site").pathname).replace(/\/$/, "/index.html"),
      isDraft: read("draft") === "true",
      publishDate: read("publishDate"),
      expiryDate: read("expiryDate"),
    };
  });
}

/** Quoted fields may contain commas, doubled quotes and line feeds. */
function parseCsv(text: string): string[][] {
  const rows: string[][] = [];
  let row: string[] = [];
  for (const [, quoted, plain, end] of text.matchAll(/(?:"((?:[^"]|"")*)"|([^",\r\n]*))(,|\r?\n|$)/g)) {
    row.push(quoted?.replaceAll('""', '"') ?? plain ?? "");
    if (end === ",") continue;
    if (row.length > 1 || row[0] !== "") rows.push(row);
    row = [];
  }
  return rows;
}
