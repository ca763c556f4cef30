import { readFile } from "node:fs/promises";
import { createInterface } from "node:readline";
import { Duplex, PassThrough } from "node:stream";
import { z } from "zod";
import { FULL, FULL_HINT } from "../../../clients/storage/storage.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { getAt } from "../../../spec/config-tree.ts";
import { parseJson } from "../../../support/json.ts";
import { type MoverCommand, openInMover } from "../../volumes/mover.ts";
import {
  describeRepository,
  removeSnapshot,
  resticEnvironment,
  type VolumeRepository,
} from "./repository.ts";
import { RESTIC_EXIT, resticError } from "./restic-errors.ts";
import { serveFolder } from "./restic-folder.ts";

export interface ResticCommand extends Pick<MoverCommand, "node" | "via" | "lock" | "signal"> {
  /** restic prints a tar archive, which is extracted in this folder. */
  readonly unpackTo?: string | undefined;
  /** Only its errors count. */
  readonly discardsOutput?: boolean;
  readonly repository: VolumeRepository;
  readonly args: readonly string[];
  readonly onProgress?: ((doneBytes: number, totalBytes: number) => void) | undefined;
}

/**
 * restic prints to stderr only. Except for S3, stdin and stdout carry its requests: restic speaks HTTP/2 or SFTP to the
 * program that it takes for rclone or ssh, and two `cat`s pass that on. A terminated restic is killed soon after: without
 * its server, it would keep the claim locked for another minute.
 */
const SCRIPT = `
TMPDIR=\${TMPDIR:-/tmp}
export RESTIC_CACHE_DIR=$TMPDIR/restic-cache RESTIC_PROGRESS_FPS=2
unset SSL_CERT_FILE
if [ $AUTHORITY_BYTES != 0 ]; then
  export SSL_CERT_DIR=$TMPDIR/authorities
  mkdir -p $SSL_CERT_DIR
  head -c $AUTHORITY_BYTES >$TMPDIR/authority-$$
  mv $TMPDIR/authority-$$ $SSL_CERT_DIR/s3.pem
fi
exec 5>&2
[ -z "$DISCARDS_OUTPUT" ] || exec 5>/dev/null
if [ -n "$UNPACK_TO" ]; then
  mkfifo $TMPDIR/tar-$$
  { tar -x -C "$UNPACK_TO" && cat >/dev/null; } <$TMPDIR/tar-$$ >&2 & tar=$!
  exec 5>$TMPDIR/tar-$$; rm $TMPDIR/tar-$$
fi
exec 3<&0 4>&1
relay="sh -c 'cat <&3 2>&- 4>&- & exec cat >&4'"
restic --json --cleanup-cache --stuck-request-timeout 1m \\
  -o "rclone.program=$relay" -o "sftp.command=$relay" "$@" >&5 5>&- </dev/null &
exec 5>&-
trap 'trap "" TERM; sleep 3; kill -KILL $!; exit 143' TERM
wait $!
[ -z "$UNPACK_TO" ] || wait $tar`;

/**
 * How long requests may keep failing: before restic has read any data, and afterward. Its own limit is 15 minutes.
 * A lack of output proves nothing, because restic reports the bytes that it reads, and sends them much later on a slow uplink.
 */
const RETRY_TIMEOUTS_MS = { starting: 30_000, working: 300_000 };
/** Longer than restic waits between two attempts, and then for a response. */
const RECOVERY_PERIOD_MS = 180_000;
/** After this line restic normally exits. If it was sending its last packs, 0.18 reports progress forever instead. */
export const LOST_PACK = /^Save\(<data\/\w+>\) failed: /m;
const EXIT_TIMEOUT_MS = 30_000;
const MAX_ERROR_LINES = 50;
/** Errors that leave no gap in a snapshot: the application deleted a file, or data is stored again after a repair. */
const HARMLESS = /no such file or directory|storing the file again/;

const messageShape = z.object({
  message_type: z.string(),
  bytes_done: z.number().optional(),
  bytes_restored: z.number().optional(),
  total_bytes: z.number().default(0),
});

/**
 * Runs restic in a node's mover.
 * @returns the JSON values that it printed, without progress and errors
 * @throws CastleError as `resticError` and `openInMover`
 */
export async function runRestic(api: KubernetesApi, command: ResticCommand): Promise<readonly unknown[]> {
  const { repository } = command;
  const { location } = repository.storage;
  const isFolder = "folder" in location;
  const authorities = await readAuthorities(repository);
  const failure = new AbortController();
  const output = watchOutput(command, failure);
  const exec = await openInMover(api, {
    ...command,
    script: SCRIPT,
    env: {
      ...resticEnvironment(repository, repository.podEndpoint),
      ...(isFolder ? { RESTIC_REPOSITORY: "rclone:folder" } : {}),
      AUTHORITY_BYTES: String(authorities.length),
      UNPACK_TO: command.unpackTo ?? "",
      DISCARDS_OUTPUT: command.discardsOutput === true ? "true" : "",
    },
    onStderr: output.write,
    signal: AbortSignal.any([command.signal, failure.signal]),
  });
  exec.stdin.write(authorities);
  const folder = describeRepository(repository);
  const connect = () => Duplex.from({ readable: exec.stdout, writable: exec.stdin });
  const stopServing = isFolder
    ? serveFolder(folder, connect(), (cause) => failure.abort(folderError(folder, cause)))
    : undefined;
  const stopRelay =
    "sftp" in location ? location.sftp.relay(connect(), (error) => failure.abort(error)) : undefined;
  try {
    const { exitCode } = await exec.finished;
    const isHarmless =
      exitCode === RESTIC_EXIT.unreadFiles && command.args[0] === "backup" && !output.hasFileErrors();
    if (exitCode === 0 || isHarmless) return output.messages;
    // restic saves a snapshot without the files that it could not read.
    const partial = getAt(output.messages.at(-1), "snapshot_id");
    if (typeof partial === "string" && /^[\da-f]{64}$/.test(partial))
      await removeSnapshot(repository, partial).catch(ignoreFailure);
    throw output.toError(exitCode);
  } catch (error) {
    await stopServing?.();
    failure.signal.throwIfAborted();
    throw error;
  } finally {
    stopRelay?.();
  }
}

/** They go through stdin, because a bundle may be larger than a variable can be. */
async function readAuthorities({ storage: { location } }: VolumeRepository): Promise<Buffer> {
  const file = "s3" in location ? location.s3.authorityFile : undefined;
  // Like Node.js, ignore an unreadable file.
  return file === undefined ? Buffer.of() : readFile(file).catch(() => Buffer.of());
}

export interface ResticOutput {
  readonly write: (chunk: Buffer) => undefined;
  readonly messages: readonly unknown[];
  readonly toError: (exitCode?: number) => CastleError;
  readonly hasFileErrors: () => boolean;
}

/** Classifies restic's output as progress, results or errors. Aborts `failure` if retries keep failing. */
export function watchOutput(
  { repository, onProgress }: Pick<ResticCommand, "repository" | "onProgress">,
  failure: AbortController,
): ResticOutput {
  const input = new PassThrough();
  const messages: unknown[] = [];
  const errors: string[] = [];
  let hasFileErrors = false;
  let doneBytes = 0;
  let exitDeadline = Number.POSITIVE_INFINITY;
  let [failingSince, lastFailure] = [0, Number.NEGATIVE_INFINITY];
  const toError = (exitCode?: number) => resticError(repository, { exitCode, output: errors.join("\n") });
  const noteRetry = () => {
    const now = Date.now();
    if (now - lastFailure > RECOVERY_PERIOD_MS) failingSince = now;
    lastFailure = now;
    if (now - failingSince >= RETRY_TIMEOUTS_MS[doneBytes > 0 ? "working" : "starting"])
      failure.abort(toError());
  };
  createInterface({ input }).on("line", (line) => {
    const value = parseJson(line);
    const message = messageShape.safeParse(value).data;
    if (message?.message_type === "status") {
      const bytes = message.bytes_done ?? message.bytes_restored ?? 0;
      if (bytes > doneBytes) lastFailure = Number.NEGATIVE_INFINITY;
      doneBytes = bytes;
      onProgress?.(bytes, message.total_bytes);
      if (Date.now() > exitDeadline) failure.abort(toError());
    } else if (value !== undefined && message?.message_type.endsWith("error") !== true) {
      messages.push(value);
    } else if (line.includes("operation successful after")) {
      lastFailure = Number.NEGATIVE_INFINITY;
    } else {
      if (errors.push(line) > MAX_ERROR_LINES) errors.shift();
      hasFileErrors ||= message?.message_type === "error" && !HARMLESS.test(line);
      if (line.includes("retrying after")) noteRetry();
      if (LOST_PACK.test(line)) exitDeadline = Date.now() + EXIT_TIMEOUT_MS;
    }
  });
  const write = (chunk: Buffer) => void input.write(chunk);
  return { write, messages, toError, hasFileErrors: () => hasFileErrors };
}

function folderError(folder: string, cause: Error): CastleError {
  return new CastleError("backup/place", {
    message: `${folder} cannot be used: ${cause.message}`,
    hint: FULL.test(cause.message) ? FULL_HINT : "check its permissions, then run the command again",
    cause,
  });
}

/** Makes a path match only itself in an option such as `--exclude`. */
export function escapePattern(path: string): string {
  return path.replaceAll(/[*?[\\]/g, "\\$&");
}
