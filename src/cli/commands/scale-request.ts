import { CastleError } from "../../support/errors/castle-error.ts";
import type { ScaleRequest } from "../../cluster/node/spec-edit.ts";
import type { ScaleFlags } from "./nodes.ts";

type ScaleRequestFlags = Pick<ScaleFlags, "controlPlanes" | "workers" | "pool" | "count" | "names">;

/**
 * Reads `--pool db=3`, and `--pool db` with its number as an argument, in `--count` or in `--workers`.
 * @throws CastleError command/usage
 */
export function readScaleRequest(flags: ScaleRequestFlags, argument?: number): ScaleRequest {
  const { controlPlanes, count, names = [], pool: pools = [] } = flags;
  const bare = pools.filter((word) => !word.includes("="));
  const isWorkersLent = bare.length > 0 && (count ?? argument) === undefined;
  const numbers = [count, argument, isWorkersLent ? flags.workers : undefined].filter(
    (number) => number !== undefined,
  );
  if (bare.length > 1 || bare.length !== numbers.length)
    throw usageError("each pool needs exactly one node count");
  const entries = [
    ...Object.entries({ controlPlanes, workers: isWorkersLent ? undefined : flags.workers }),
    ...pools.map((word) => (bare.includes(word) ? ([word, numbers[0]] as const) : parsePoolCount(word))),
  ].flatMap(([pool, number]) => (number === undefined ? [] : [[pool, number] as const]));
  const counts = Object.fromEntries(entries);
  if (Object.keys(counts).length < entries.length) throw usageError("a pool is specified twice");
  if (names.length > 0 && entries.length !== 1) throw usageError("--names needs exactly one pool to scale");
  return { counts, names: new Map(entries.map(([pool]) => [pool, names])) };
}

function parsePoolCount(word: string): readonly [string, number] {
  const [, pool, number] = /^(.+)=(\d+)$/.exec(word) ?? [];
  if (pool === undefined) throw usageError(`--pool is ${word}, expected a name and a whole number`);
  return [pool, Number(number)];
}

function usageError(message: string): CastleError {
  return new CastleError("command/usage", { message, hint: "castle scale --pool NAME=N" });
}
