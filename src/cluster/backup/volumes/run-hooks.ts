import { createInterface } from "node:readline";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { openExec } from "../../../clients/kubernetes/pod-exec.ts";
import type { Report } from "../../../support/journal/step.ts";
import { quoteLog } from "../../../support/quote.ts";
import { HOOK_ANNOTATION_PREFIX } from "../../../formats/kubernetes-keys.ts";

const GRACE_MS = 5_000;
const KEEPALIVE_INTERVAL_MS = 30_000;
/** Matches `a | b`, but not `a || b`. */
const PIPE = /(?<!\|)\|(?!\|)/;
const SIGPIPE_EXIT_CODE = "141";
const SIGPIPE_ADVICE =
  "a program in a pipe was ended because the next one stopped reading; if that is intended, write { COMMAND || true; } | head";

/** The commands that a pod wants to run before and after its volumes are read. */
export interface Hook {
  readonly namespace: string;
  readonly pod: string;
  readonly container: string;
  readonly node?: string | undefined;
  /** The pod is stopped instead. */
  readonly stops?: boolean;
  readonly before: string;
  readonly after: string;
  /** Seconds, as the annotation has them. */
  readonly timeout: string;
  /** NAMESPACE/CLAIM */
  readonly claims: readonly string[];
}

/**
 * One shell in the pod runs both commands and prints their exit codes. It runs the second when its input ends, which
 * also happens if castle is killed. That command's output is buffered, because the connection may be gone by then.
 *
 * Debian 12's sh has no pipefail, so bash runs a command that has a pipe ($4, $5), with the echo and braces of that sh.
 * If bash is missing too, "unguarded" follows the exit code.
 */
const SCRIPT = `
trap : PIPE HUP
limit=; if timeout 5 true 2>/dev/null; then limit="timeout $3"; fi
choose() {
  shell=sh; remark=
  if sh -o pipefail -c : 2>/dev/null; then shell="sh -o pipefail"
  elif [ "$1" = false ]; then :
  elif command -v bash >/dev/null; then shell="bash --posix +B -O xpg_echo -o pipefail"
  else remark=unguarded; fi
}
choose "$4" </dev/null
$limit $shell -ec "$1" </dev/null >/dev/null
echo $? $remark
choose "$5" </dev/null
while read -r _; do :; done
output=$($limit $shell -ec "$2" </dev/null 2>&1 >/dev/null); status=$?
echo "$output" >&2
echo $status $remark`;

interface HookRun {
  readonly hooks: readonly Hook[];
  readonly signal: AbortSignal;
  /** Receives the warning about a pipe whose failure would go unnoticed. */
  readonly report?: Report;
}

/** Does the work between the hooks' commands. @throws CastleError backup/hook */
export async function withHooks<T>(
  api: KubernetesApi,
  { hooks: [hook, ...hooks], ...run }: HookRun,
  work: () => Promise<T>,
): Promise<T> {
  if (hook === undefined) return work();
  const { before, after, timeout } = hook;
  if (!/^[1-9]\d{0,5}$/.test(timeout)) throw hookError(hook, "timeout", "is not a number of seconds");
  const exec = await openExec(api, {
    ...hook,
    command: [
      "sh",
      "-c",
      SCRIPT,
      "sh",
      before,
      after,
      timeout,
      String(PIPE.test(before)),
      String(PIPE.test(after)),
    ],
    signal: run.signal,
  }).catch((error: unknown) => {
    throw hookError(hook, "before", `cannot run in container ${hook.container}: ${explain(error)}`);
  });
  const keepalive = setInterval(() => exec.stdin.write("\n"), KEEPALIVE_INTERVAL_MS);
  const lines = createInterface({ input: exec.stdout })[Symbol.asyncIterator]();
  /** Waits for the next command. @returns how it failed */
  const readFailure = async (name: string) => {
    const [start, limit] = [performance.now(), Number(timeout) * 1000];
    const timer = setTimeout(() => exec.close(), limit + GRACE_MS);
    const line = await lines.next().finally(() => clearTimeout(timer));
    const [code, remark] = line.done === true ? [] : line.value.split(" ");
    if (remark !== undefined) warnOfPipe(run.report, hook, name);
    if (code === "0") return undefined;
    // The command started slightly before this wait.
    if (performance.now() - start > limit * 0.9) return `did not finish in ${timeout} s`;
    if (code === undefined) return "did not finish";
    return `failed with exit code ${code}${code === SIGPIPE_EXIT_CODE ? ` (${SIGPIPE_ADVICE})` : ""}`;
  };
  const runAfter = () => {
    clearInterval(keepalive);
    exec.stdin.end();
    return readFailure("after").finally(() => setTimeout(() => exec.close(), GRACE_MS).unref());
  };
  const fail = async (name: string, failure: string) => {
    const output = await exec.finished.then(
      ({ stderr }) => quoteLog(stderr, []).slice(-3).join("; "),
      explain,
    );
    return hookError(hook, name, output === "" ? failure : `${failure}: ${output}`);
  };

  const beforeFailure = await readFailure("before");
  if (beforeFailure !== undefined) {
    await runAfter();
    throw await fail("before", beforeFailure);
  }
  const working = withHooks(api, { ...run, hooks }, work);
  const afterFailure = await working.then(runAfter, runAfter);
  const result = await working;
  if (afterFailure !== undefined) throw await fail("after", afterFailure);
  return result;
}

function warnOfPipe(report: Report | undefined, { namespace, pod, container }: Hook, name: string): void {
  // The log of a scheduled backup has no hints, so the message has the advice.
  report?.({
    type: "warning",
    message: `${HOOK_ANNOTATION_PREFIX}${name} of pod ${namespace}/${pod} has a pipe, in which castle notices only a failure of the last program, because container ${container} has neither bash nor a sh with pipefail. Write to a file instead, as in: dump >FILE; gzip -f FILE`,
  });
}

function explain(error: unknown): string {
  if (!isFailure(error)) throw error;
  return error.message;
}

function hookError({ namespace, pod }: Hook, name: string, failure: string): CastleError {
  return new CastleError("backup/hook", {
    message: `${HOOK_ANNOTATION_PREFIX}${name} of pod ${namespace}/${pod} ${failure}`,
    hint: "fix the pod's annotations, then run castle backup",
  });
}
