import { createInterface } from "node:readline";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { listClaimNames, Pods } from "../../../clients/kubernetes/model/pod.ts";
import { list } from "../../../clients/kubernetes/model/read.ts";
import { openExec } from "../../../clients/kubernetes/pod-exec.ts";
import { quoteLog } from "../../../support/quote.ts";
import { TEMPORARY_LABEL } from "../../../manifests/platform/storage/layout.ts";

const ANNOTATION = "castle.dev/backup-";
const DEFAULT_TIMEOUT_SECONDS = 600;
const GRACE_MS = 5_000;
const KEEPALIVE_INTERVAL_MS = 30_000;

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

const DATABASE_IMAGE =
  /(?:^|\/)(?:postgres(?:ql)?|postgis|pgvector|pgvecto-rs|timescaledb|mysql|mariadb|mongo(?:db)?)(?:[:@]|$)/;

/**
 * The hooks of the pods on a node, or on all. A container that does not run writes nothing, and needs none.
 * @param onUnhooked receives each of the applications' pods that has no hook, as NAMESPACE/NAME
 */
export async function listHooks(
  api: KubernetesApi,
  node: string | undefined,
  signal: AbortSignal,
  onUnhooked?: (pod: string, claims: readonly string[], runsDatabase: boolean) => void,
): Promise<readonly Hook[]> {
  const pods = await list(api, Pods, {
    fieldSelector: `${node === undefined ? "" : `spec.nodeName=${node},`}status.phase=Running`,
    signal,
  });
  return pods.flatMap(({ metadata: { namespace, name: pod, labels, annotations }, spec, status }) => {
    const read = (name: string, fallback = "") => annotations[`${ANNOTATION}${name}`] ?? fallback;
    const [before, after, container] = [
      read("before"),
      read("after"),
      read("container", spec.containers[0]?.name),
    ];
    const isStopped = status.containerStatuses.some(
      ({ name, state }) => name === container && state.running === undefined,
    );
    const claims = listClaimNames(spec).map((claim) => `${namespace}/${claim}`);
    const timeout = read("timeout", String(DEFAULT_TIMEOUT_SECONDS));
    const hook = { namespace, pod, container, before, after, claims, timeout };
    if (/^(?:true|yes)$/i.test(read("stop"))) return [{ ...hook, node: spec.nodeName, stops: true }];
    const runsDatabase = spec.containers.some(({ image }) => DATABASE_IMAGE.test(image));
    if (before + after === "" && !(TEMPORARY_LABEL in labels))
      onUnhooked?.(`${namespace}/${pod}`, claims, runsDatabase);
    return before + after === "" || isStopped ? [] : [hook];
  });
}

export type HookGroup = ReturnType<typeof groupByHooks>[number] & {
  /** NAMESPACE/NAME of a running pod that uses the claim, if the group has no hook. */
  readonly writer?: string | undefined;
};

/** Groups the claims so that all of a pod's volumes are read between one run of its two commands. */
export function groupByHooks(claims: readonly string[], hooks: readonly Hook[]) {
  let groups = claims.map((claim) => ({ claims: [claim], hooks: new Array<Hook>() }));
  for (const hook of hooks) {
    const used = groups.filter((group) => group.claims.some((claim) => hook.claims.includes(claim)));
    if (used.length === 0) continue;
    const merged = {
      claims: used.flatMap((group) => group.claims),
      hooks: [...used.flatMap((group) => group.hooks), hook],
    };
    groups = [...groups.filter((group) => !used.includes(group)), merged];
  }
  return groups;
}

/**
 * One shell in the pod runs both commands and prints their exit codes. It runs the second when its input ends, which
 * also happens if castle is killed. That command's output is buffered, because the connection may be gone by then.
 */
const SCRIPT = `
trap : PIPE HUP
limit=; if timeout 5 true 2>/dev/null; then limit="timeout $3"; fi
$limit sh -ec "$1" </dev/null >/dev/null
echo $?
while read -r _; do :; done
output=$($limit sh -ec "$2" </dev/null 2>&1 >/dev/null); status=$?
echo "$output" >&2
echo $status`;

/** Does the work between the hooks' commands. @throws CastleError backup/hook */
export async function withHooks<T>(
  api: KubernetesApi,
  { hooks: [hook, ...hooks], signal }: { readonly hooks: readonly Hook[]; readonly signal: AbortSignal },
  work: () => Promise<T>,
): Promise<T> {
  if (hook === undefined) return work();
  const { before, after, timeout } = hook;
  if (!/^[1-9]\d{0,5}$/.test(timeout)) throw hookError(hook, "timeout", "is not a number of seconds");
  const exec = await openExec(api, {
    ...hook,
    command: ["sh", "-c", SCRIPT, "sh", before, after, timeout],
    signal,
  }).catch((error: unknown) => {
    throw hookError(hook, "before", `cannot run in container ${hook.container}: ${explain(error)}`);
  });
  const keepalive = setInterval(() => exec.stdin.write("\n"), KEEPALIVE_INTERVAL_MS);
  const lines = createInterface({ input: exec.stdout })[Symbol.asyncIterator]();
  /** Waits for the next command. @returns how it failed */
  const readFailure = async () => {
    const [start, limit] = [performance.now(), Number(timeout) * 1000];
    const timer = setTimeout(() => exec.close(), limit + GRACE_MS);
    const line = await lines.next().finally(() => clearTimeout(timer));
    if (line.value === "0") return undefined;
    // The command started slightly before this wait.
    if (performance.now() - start > limit * 0.9) return `did not finish in ${timeout} s`;
    return line.done === true ? "did not finish" : `failed with exit code ${line.value}`;
  };
  const runAfter = () => {
    clearInterval(keepalive);
    exec.stdin.end();
    return readFailure().finally(() => setTimeout(() => exec.close(), GRACE_MS).unref());
  };
  const fail = async (name: string, failure: string) => {
    const output = await exec.finished.then(
      ({ stderr }) => quoteLog(stderr, []).slice(-3).join("; "),
      explain,
    );
    return hookError(hook, name, output === "" ? failure : `${failure}: ${output}`);
  };

  const beforeFailure = await readFailure();
  if (beforeFailure !== undefined) {
    await runAfter();
    throw await fail("before", beforeFailure);
  }
  const working = withHooks(api, { hooks, signal }, work);
  const afterFailure = await working.then(runAfter, runAfter);
  const result = await working;
  if (afterFailure !== undefined) throw await fail("after", afterFailure);
  return result;
}

function explain(error: unknown): string {
  if (!isFailure(error)) throw error;
  return error.message;
}

function hookError({ namespace, pod }: Hook, name: string, failure: string): CastleError {
  return new CastleError("backup/hook", {
    message: `${ANNOTATION}${name} of pod ${namespace}/${pod} ${failure}`,
    hint: "fix the pod's annotations, then run castle backup",
  });
}
