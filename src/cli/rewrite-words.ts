import { readFile, stat } from "node:fs/promises";
import { resolve } from "node:path";
import { decodeText } from "../support/decode-text.ts";
import { followRoutes, isRouteMap, listFlags, splitWords, type Target } from "./command-line.ts";
import { TOOL_COMMANDS } from "./commands/tools.ts";

/** What stricli reads as a flag. */
const FLAG = /^(-[a-z]+$|-[a-z]=|--[a-z])/i;

/**
 * Translates the forms that stricli does not know: `help up` is `up --help`, `version` is `--version`, and
 * `kubectl get pods -A` is `kubectl -- get pods -A`.
 */
export async function rewriteWords(
  root: Target,
  words: readonly string[],
  cwd: string,
): Promise<readonly string[]> {
  const { target, path, rest } = followRoutes(root, words);
  if (words[0] === "version") return ["--version"];
  const { own: mixed, passedOn } = splitWords(rest);
  if (isRouteMap(target)) return rest[0] === "help" ? [...path, ...mixed.slice(1), "--help"] : words;
  if (!TOOL_COMMANDS.includes(target)) return words;
  const [own, args]: [string[], string[]] = [[], []];
  const unset = new Set(listFlags(target).map(({ flag }) => flag));
  const queue = [...mixed];
  for (let word; (word = queue.shift()) !== undefined; ) {
    const [name, inline] = word.split(/=(.*)/s);
    if (args.length === 0 && /^(-h|--help(-all|All)?)$/.test(word)) return words;
    const flag = name === "-f" ? "--file" : String(name);
    const file = resolve(cwd, inline ?? queue[0] ?? "");
    const isOwn = unset.has(flag) && (flag !== "--file" || (await isSpec(file, args.length === 0)));
    if (isOwn) own.push(word, ...(inline === undefined ? queue.splice(0, 1) : []));
    else args.push(word);
    if (isOwn) unset.delete(flag);
  }
  return [...path, ...own, "--", ...args, ...passedOn.slice(keepsDashes(args, passedOn) ? 0 : 1)];
}

/** The first -- is castle's in `get pods -- -A`, but the program's in `exec POD -- ls` and `run POD --image=x -- ls`. */
function keepsDashes(args: readonly string[], [, next = "-"]: readonly string[]): boolean {
  return (
    (args[0] === "exec" && args.length > 1 && !next.startsWith("-")) || args.some((word) => FLAG.test(word))
  );
}

/** Both have -f. It is castle's in `-f FILE get pods` and `get pods -f castle.yaml`, but not for a manifest. */
async function isSpec(path: string, isFirst: boolean): Promise<boolean> {
  // Reading a pipe would take its content from the program.
  const info = await stat(path).catch(() => undefined);
  if (info?.isFile() !== true || info.size > 1024 ** 2) return isFirst;
  const file = (await import("yaml")).default.parseDocument(await readFile(path).then(decodeText, () => ""));
  return file.has("castle") || (isFirst && !file.has("kind"));
}
