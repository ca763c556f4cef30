import { groupBy } from "es-toolkit";
import { CastleError } from "../../../../support/errors/castle-error.ts";
import { openInMover } from "../../../volumes/mover.ts";
import { HOST, type TemporaryPods } from "../claims/temporary-pods.ts";
import { Dialog } from "./watcher.ts";
import type { Writer } from "./writers.ts";

/**
 * Freezes the pods' cgroups after one line of input. It thaws them after the next line, at the end of the input, or at
 * the limit. The subshell that does this first leaves its own pod's cgroup, and so outlives that pod. If the subshell is
 * killed instead, its parent thaws.
 */
const SCRIPT = `
limit=$1; shift
root=${HOST}/sys/fs/cgroup
if [ -f $root/cgroup.controllers ]; then
  top=$root exits=$root control=cgroup.freeze state=cgroup.events frozen=1 thawed=0
else
  top=$root/freezer exits="$root/*" control=freezer.state state=freezer.state frozen=FROZEN thawed=THAWED
fi
groups=
for uid; do
  for group in $top/kubepods/pod$uid $top/kubepods/*/pod$uid; do [ ! -d $group ] || groups="$groups $group"; done
done
set_all() { for group in $groups; do echo $1 >$group/$control || true; done 2>/dev/null; }
exec 3<&0
(
  trap '' HUP INT PIPE TERM
  for folder in $exits; do echo 0 >$folder/cgroup.procs || exit; done
  echo -1000 2>/dev/null >/proc/self/oom_score_adj
  set -- $groups; echo $#
  read -r _ || exit
  sleep $limit & timer=$!
  set_all $frozen
  {
    for group in $groups; do
      while [ -d $group ] && ! grep -qxE 'FROZEN|frozen 1' $group/$state; do sleep 0.001; done
    done
    echo frozen && read -r _ <&3 || true
    kill -KILL $timer
  } & waiter=$!
  if wait $timer 2>/dev/null; then outcome=late; else outcome=thawed; fi
  set_all $thawed
  kill -KILL $waiter 2>/dev/null
  echo $outcome
) || set_all $thawed`;

export interface Pause<T> {
  /** Undefined if the limit has ended the pause first. */
  readonly result: T | undefined;
  readonly pausedMs: number;
}

interface PauseRequest {
  readonly writers: readonly Writer[];
  readonly limitMs: number;
}

/**
 * Does the work while the pods are frozen. Their nodes thaw them at the limit, whatever happens to castle.
 * @param work learns whether each pod was found on its node, and when the pause has ended. Nothing waits for it then
 * @throws CastleError volume/…
 */
export async function whilePaused<T>(
  pods: TemporaryPods,
  { writers, limitMs }: PauseRequest,
  work: (isComplete: boolean, ended: AbortSignal) => Promise<T>,
): Promise<Pause<T>> {
  const { api, signal } = pods;
  const freezers: Dialog[] = [];
  const ending = new AbortController();
  try {
    let found = 0;
    for (const [node, own] of Object.entries(groupBy(writers, ({ node }) => node))) {
      const via = { pod: await pods.provideWatcher(node) };
      const args = [String(limitMs / 1000), ...own.map(({ uid }) => uid)];
      const freezer = new Dialog(await openInMover(api, { node, via, script: SCRIPT, args, signal }));
      freezers.push(freezer);
      found += Number(await freezer.read().catch(explainRefusal));
    }
    const tellAll = (line: string) => freezers.forEach((freezer) => freezer.send(line));
    const start = performance.now();
    tellAll("freeze");
    let result: T | undefined;
    if ((await Promise.all(freezers.map((freezer) => freezer.read()))).every((line) => line === "frozen")) {
      const outcomes = freezers.map((freezer) => freezer.read());
      result = await Promise.race([
        work(found === writers.length, ending.signal),
        ...outcomes.map(toUndefined),
      ]);
      tellAll("thaw");
      if ((await Promise.all(outcomes)).some((line) => line !== "thawed")) result = undefined;
    }
    return { result, pausedMs: Math.ceil(Math.min(limitMs, performance.now() - start)) };
  } finally {
    ending.abort();
    for (const freezer of freezers) freezer.close();
  }
}

async function toUndefined(work: Promise<unknown>): Promise<undefined> {
  await work;
  return undefined;
}

function explainRefusal(cause: unknown): never {
  if (!(cause instanceof CastleError) || cause.code !== "volume/failed") throw cause;
  throw new CastleError(cause.code, { message: `its pods cannot be paused: ${cause.message}`, cause });
}
