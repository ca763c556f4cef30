import { join, relative } from "node:path";
import { tryCall } from "../../../support/try-call.ts";
import type { SourceFiles } from "./source-files.ts";

/** Supports `*` within a folder, `**` across folders, `{a,b}`, `[a-z]` and `?`. An invalid pattern matches nothing. */
export function globToRegExp(pattern: string): RegExp {
  const source = pattern.replaceAll(/\*\*\/?|\[[\w-]+\]|[*?{},.+^$()|[\]\\]/g, (sign) => {
    const known = {
      "**/": "(?:.*/)?",
      "**": ".*",
      "*": "[^/]*",
      "?": "[^/]",
      "{": "(?:",
      "}": ")",
      ",": "|",
    }[sign];
    return known ?? (sign.length > 1 ? sign : `\\${sign}`);
  });
  return tryCall(() => new RegExp(`^(?:${source})$`)) ?? /(?!)/;
}

/**
 * Whether Flux excludes a file from its source. The last matching pattern decides, even below an excluded folder.
 * @param ignore the source's `spec.ignore`, which overrides the .sourceignore files
 */
export function isSourceIgnored(files: SourceFiles, file: string, ignore = ""): boolean {
  const parts = relative(files.root, file).split("/");
  const lists = parts.map((_, depth) => ({
    text: files.textOrEmpty(join(files.root, ...parts.slice(0, depth), ".sourceignore")),
    path: parts.slice(depth).join("/"),
  }));
  const last = [...lists, { text: ignore, path: parts.join("/") }]
    .flatMap(({ text, path }) => text.split("\n").filter((line) => matches(line.trimEnd(), path)))
    .at(-1);
  return last !== undefined && !last.startsWith("!");
}

function matches(line: string, path: string): boolean {
  if (line === "" || line.startsWith("#")) return false;
  const pattern = line.replaceAll(/^!|\/$/g, "");
  const anchored = pattern.includes("/") ? pattern.replace(/^\//, "") : `**/${pattern}`;
  return globToRegExp(anchored + (line.endsWith("/") ? "/**" : "{,/**}")).test(path);
}
