import { CastleError } from "../../support/errors/castle-error.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { isReady, isTerminating } from "../../clients/kubernetes/model/meta.ts";
import { Pods } from "../../clients/kubernetes/model/pod.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { collectOutput, type Exec, type ExecResult, openExec } from "../../clients/kubernetes/pod-exec.ts";
import { quoteMessage } from "../../support/quote.ts";
import { Secret } from "../../support/secret.ts";
import { sha256 } from "../../support/sha256.ts";
import {
  type Claim,
  formatClaim,
  MOVER,
  MOVER_SELECTOR,
  STORAGE_NAMESPACE,
} from "../../manifests/platform/storage/layout.ts";
import { DISK_PATH } from "../../formats/cluster/data-disk.ts";

/** A folder that only one command has, at `target`, which is also in $VOLUME. */
export interface Bind {
  readonly source: string;
  readonly target: string;
  readonly isWritable?: boolean;
  /** The command fails if the source is not mounted. */
  readonly isMountPoint?: boolean;
  /** UID:GID; by default root. */
  readonly user?: string | undefined;
}

/** A mover without a data disk. */
export interface TemporaryMover {
  readonly pod: string;
  readonly bind?: Bind;
}

export interface MoverCommand {
  readonly node: string;
  /** By default the mover of the node's data disk. */
  readonly via?: TemporaryMover | undefined;
  /** Constant text for `sh -eu`, run in the disk's top folder. Variable text belongs in `args` or `env`. */
  readonly script: string;
  readonly args?: readonly string[];
  /** Sent through stdin, so it may hold secrets. */
  readonly env?: Readonly<Record<string, string | Secret | undefined>>;
  /** Only one command on a node holds a claim's lock. The next one waits briefly, then fails. */
  readonly lock?: Claim | undefined;
  /**
   * The script reads its input to the end, and cannot distinguish that end from a lost client. By default the end of
   * the input terminates the script.
   */
  readonly readsToEnd?: boolean;
  readonly onStderr?: ((chunk: Buffer) => void) | undefined;
  readonly signal: AbortSignal;
}

/** Success is not 0, because the API also reports 0 for some commands whose container or kubelet went away. */
const EXIT = { killed: 137, success: 200, notMounted: 201, locked: 202 } as const;
const IDLE_TIMEOUT_MS = 60_000;
const LOCK_TIMEOUT_SECONDS = 20;

/** The container runtime gives each command its own process group, which `kill -$$` ends as a whole. */
const SUPERVISOR = String.raw`
lock=$1 reads_to_end=$2 script=$3; shift 3
read -r variables || exit 1
eval "$(echo "$variables" | base64 -d)"
[ -n "$DISKLESS" ] || { grep -q " / ${DISK_PATH} " /proc/self/mountinfo && cd ${DISK_PATH}; } || exit ${EXIT.notMounted}
trap 'trap "" TERM; kill -TERM -$$' EXIT
while sleep 5 2>&-; do printf '\0' >&2 || break; done >/dev/null &
if [ "$reads_to_end" = false ]; then
  input=/dev/shm/input-$$
  rm -f $input; mkfifo -m 600 $input || exit 1
  exec 3<&0
  { exec >$input; cat <&3; kill -TERM -$$; } >/dev/null 2>&1 &
  exec <$input 3<&-
  rm $input
fi
if [ "$lock" != - ]; then
  exec 9>/dev/shm/lock-$lock
  waited=0
  until flock -n 9; do
    [ $((waited += 1)) -le ${LOCK_TIMEOUT_SECONDS} ] || exit ${EXIT.locked}
    sleep 1
  done
fi
sh -euc "$script" sh "$@" || exit
exit ${EXIT.success}`;

/** Runs in a mount namespace of its own, so the mount ends with the command. */
const BIND = `
source=$1 mode=$2 is_mount_point=$3 user=$4; shift 4
if [ $is_mount_point = true ] && ! grep -qF " $source " /proc/self/mountinfo; then echo "it is not mounted" >&2; exit 1; fi
[ -d "$source" ] || { echo "the folder \${source#/host} is missing" >&2; exit 1; }
mkdir -p "$VOLUME"
busybox mount -o rbind "$source" "$VOLUME"
[ $mode = rw ] || busybox mount -o remount,bind,ro "$source" "$VOLUME"
[ $user != - ] || exec sh -euc "$@"
export TMPDIR=/tmp/user-\${user%:*}; mkdir -p $TMPDIR; chown $user $TMPDIR
exec busybox nsenter -F -S \${user%:*} -G \${user#*:} -- sh -euc "$@"`;

function buildArguments({ script, args = [], via }: MoverCommand): readonly string[] {
  if (via?.bind === undefined) return [script, ...args];
  const { source, isWritable, isMountPoint = false, user = "-" } = via.bind;
  if (!/^(?:-|\d+:\d+)$/.test(user))
    throw new CastleError("volume/failed", { message: `${JSON.stringify(user)} is not a UID and a GID` });
  const options = [source, isWritable === true ? "rw" : "ro", String(isMountPoint), user];
  return [
    'exec busybox unshare -m --propagation slave sh -euc "$@"',
    BIND,
    "sh",
    ...options,
    script,
    "sh",
    ...args,
  ];
}

export interface Mover {
  readonly node: string;
  readonly pod: string;
  readonly ready: boolean;
}

export async function listMovers(api: KubernetesApi, signal: AbortSignal): Promise<readonly Mover[]> {
  const pods = await list(api, Pods, { namespace: STORAGE_NAMESPACE, labelSelector: MOVER_SELECTOR, signal });
  return pods.flatMap((pod) => {
    const node = pod.spec.nodeName;
    return node === undefined || isTerminating(pod)
      ? []
      : { node, pod: pod.metadata.name, ready: isReady(pod) };
  });
}

/**
 * Runs a script on a node's data disk and returns its output.
 * @throws CastleError volume/failed, volume/disk-full, and as `openInMover`
 */
export async function runInMover(api: KubernetesApi, command: MoverCommand): Promise<string> {
  const result = await collectOutput(await openInMover(api, command));
  assertSucceeded(command.node, result, command.via);
  return result.stdout;
}

/**
 * Starts a script on a node's data disk. `finished` has the script's own exit code, and stderr without secrets.
 * @throws CastleError volume/unreachable, volume/not-mounted, volume/busy; `finished` rejects with the same
 */
export async function openInMover(api: KubernetesApi, command: MoverCommand): Promise<Exec> {
  const { node, via, env = {}, lock, readsToEnd = false, onStderr, signal } = command;
  const mover = via ?? (await listMovers(api, signal)).find((one) => one.node === node && one.ready);
  if (mover === undefined)
    throw unreachableError(command, `no ${MOVER} pod of ${STORAGE_NAMESPACE} is ready there`);
  const translate = (error: unknown): never => {
    const reason = error instanceof CastleError ? error.details["reason"] : undefined;
    throw typeof reason === "string" ? unreachableError(command, reason) : error;
  };
  const lockName = lock === undefined ? "-" : sha256(formatClaim(lock));
  const exec = await openExec(api, {
    namespace: STORAGE_NAMESPACE,
    pod: mover.pod,
    container: MOVER,
    command: ["sh", "-c", SUPERVISOR, "sh", lockName, String(readsToEnd), ...buildArguments(command)],
    idleTimeout: IDLE_TIMEOUT_MS,
    onStderr,
    signal,
  }).catch(translate);
  exec.stdin.write(`${encodeVariables({ ...env, VOLUME: via?.bind?.target })}\n`);
  const finished = exec.finished.then((result) => interpretResult(command, result), translate);
  finished.catch(() => undefined);
  return { ...exec, finished };
}

/** @throws CastleError volume/disk-full, volume/failed */
export function assertSucceeded(node: string, { exitCode, stderr }: ExecResult, via?: TemporaryMover): void {
  if (exitCode === 0) return;
  if (via === undefined && /no space left on device/i.test(stderr)) throw diskFullError(node, "is full");
  throw new CastleError("volume/failed", {
    message: `A command on the ${namePlace({ node, via })} failed: ${quoteMessage(stderr) || `exit code ${exitCode}`}`,
    hint: "fix the cause, then run the same command again",
    details: { node, exitCode },
  });
}

export function diskFullError(node: string, state: string): CastleError {
  return new CastleError("volume/disk-full", {
    message: `The data disk of ${node} ${state}`,
    hint: "increase storage.size and run castle up, or delete what castle volumes lists as unused; then run the same command again",
    details: { node },
  });
}

function encodeVariables(env: NonNullable<MoverCommand["env"]>): string {
  const lines = Object.entries(env).flatMap(([name, value]) => {
    if (value === undefined) return [];
    const assignment = `${name}=${value instanceof Secret ? value.reveal() : value}`;
    return [`export '${assignment.replaceAll("'", String.raw`'\''`)}'`];
  });
  return Buffer.from(lines.join("\n")).toString("base64");
}

function interpretResult(command: MoverCommand, { exitCode, stderr }: ExecResult): ExecResult {
  const { node, lock, env = {} } = command;
  if (exitCode === 0) throw unreachableError(command, `its ${MOVER} pod stopped during the command`);
  if (exitCode === EXIT.killed)
    throw unreachableError(command, `its ${MOVER} pod stopped or ran out of memory during the command`);
  if (exitCode === EXIT.notMounted) {
    throw new CastleError("volume/not-mounted", {
      message: `The data disk of ${node} is not mounted at ${DISK_PATH}`,
      hint: "castle up attaches and mounts it",
      details: { node },
    });
  }
  if (exitCode === EXIT.locked && lock !== undefined) {
    throw new CastleError("volume/busy", {
      message: `A backup, restore or move is still working on ${formatClaim(lock)} on ${node}`,
      hint: "wait for it to finish, then run the same command again",
      details: { node },
    });
  }
  const secrets = Object.values(env).flatMap((value) =>
    value instanceof Secret ? value.reveal() || [] : [],
  );
  return {
    exitCode: exitCode === EXIT.success ? 0 : exitCode,
    stderr: secrets.reduce((rest, secret) => rest.replaceAll(secret, "***"), stderr),
  };
}

function namePlace({ node, via }: Pick<MoverCommand, "node" | "via">): string {
  return via === undefined ? `data disk of ${node}` : `volume on ${node}`;
}

function unreachableError({ node, via }: MoverCommand, reason: string): CastleError {
  return new CastleError("volume/unreachable", {
    message: `The ${namePlace({ node, via })} cannot be reached: ${reason}`,
    hint: "castle status shows which machines are on, and castle up starts what is missing",
    details: { node },
  });
}
