import { Readable, Writable } from "node:stream";
import { text } from "node:stream/consumers";
import type { WebSocket } from "ws";
import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import { parseJson } from "../../support/json.ts";
import { quoteMessage } from "../../support/quote.ts";
import type { KubernetesApi } from "./api.ts";
import { objectPath } from "./model/kind.ts";
import { Pods } from "./model/pod.ts";
import { unreachableError } from "./unreachable-error.ts";

export interface PodCommand {
  readonly namespace: string;
  readonly pod: string;
  readonly container: string;
  /** Part of the URL, and so of audit logs: never a secret. */
  readonly command: readonly string[];
  /** Closes the connection. The command then reads the end of its input, but is not killed. */
  readonly signal: AbortSignal;
  /** Milliseconds without any output after which the connection counts as lost. NUL on stderr serves as a heartbeat. */
  readonly idleTimeout?: number;
  readonly onStderr?: ((chunk: Buffer) => void) | undefined;
}

export interface ExecResult {
  readonly exitCode: number;
  /** Its last 16 KiB. */
  readonly stderr: string;
}

/** A running command. The streams never fail: only `finished` shows whether their data is complete. */
export interface Exec {
  /** Discards what is written after the command has ended. */
  readonly stdin: Writable;
  /** The command blocks while this is not read. */
  readonly stdout: Readable;
  /** Resolves for any exit code. Rejects if the connection ends without one. */
  readonly finished: Promise<ExecResult>;
  close(): void;
}

const PROTOCOL = "v5.channel.k8s.io";
const CHANNEL = { stdin: 0, stdout: 1, stderr: 2, status: 3, close: 255 } as const;
const MESSAGE_BYTES = 32 * 1024;
const BUFFER_BYTES = 1024 * 1024;
const STDERR_BYTES = 16 * 1024;
const OPEN_TIMEOUT_MS = 40_000;

const statusShape = z.object({
  status: z.string(),
  message: z.string().default(""),
  details: z
    .object({ causes: z.array(z.object({ reason: z.string().optional(), message: z.string() })).default([]) })
    .optional(),
});

/**
 * Starts a command in a container, as `kubectl exec -i` does.
 * @throws CastleError kubernetes/unreachable, kubernetes/refused, command/interrupted
 */
export async function openExec(api: KubernetesApi, command: PodCommand): Promise<Exec> {
  const { namespace, pod, container, signal } = command;
  const query = new URLSearchParams({ container, stdin: "true", stdout: "true", stderr: "true" });
  for (const word of command.command) query.append("command", word);
  const path = `${objectPath(Pods, { namespace, name: pod })}/exec?${query.toString()}`;
  const late = new AbortController();
  const timer = setTimeout(() => late.abort(), OPEN_TIMEOUT_MS);
  try {
    const opening = AbortSignal.any([signal, late.signal]);
    return attach(await api.upgrade({ path, protocol: PROTOCOL, signal: opening }), command);
  } catch (error) {
    if (late.signal.aborted) throw lostError(command, "the node does not respond");
    const status = error instanceof CastleError ? error.details["status"] : undefined;
    if (typeof status !== "number" || status === 401 || status === 403) throw error;
    throw lostError(command, `its container cannot be reached (status ${status})`);
  } finally {
    clearTimeout(timer);
  }
}

/** Waits for a command with short output. @throws what `finished` rejects with */
export async function collectOutput(exec: Exec): Promise<ExecResult & { readonly stdout: string }> {
  const [stdout, result] = await Promise.all([text(exec.stdout), exec.finished]);
  return { ...result, stdout };
}

function attach(socket: WebSocket, command: PodCommand): Exec {
  const { signal, idleTimeout, onStderr } = command;
  let stderr = Buffer.alloc(0);
  let status = "";
  let reason = "the connection was closed";
  const close = () => socket.terminate();
  const idleTimer =
    idleTimeout === undefined
      ? undefined
      : setInterval(() => {
          if (socket.isPaused) return;
          reason = "the node stopped responding";
          close();
        }, idleTimeout);
  const stdout = new Readable({
    highWaterMark: BUFFER_BYTES,
    read: () => {
      idleTimer?.refresh();
      socket.resume();
    },
  }).on("close", close);

  socket.on("message", (payload: Buffer) => {
    idleTimer?.refresh();
    const content = payload.subarray(1);
    if (content.length === 0) return;
    if (payload[0] === CHANNEL.status) status += content.toString("utf8");
    else if (payload[0] === CHANNEL.stdout && !stdout.push(content)) socket.pause();
    else if (payload[0] === CHANNEL.stderr) {
      const printed = Buffer.from(content.filter((byte) => byte !== 0));
      stderr = Buffer.concat([stderr, printed]).subarray(-STDERR_BYTES);
      onStderr?.(printed);
    }
  });
  socket.on("error", ({ message }) => (reason = message));
  socket.resume();
  signal.addEventListener("abort", close);
  if (signal.aborted) close();

  const finished = new Promise((resolve) => socket.on("close", resolve)).then(() => {
    clearInterval(idleTimer);
    signal.removeEventListener("abort", close);
    stdout.push(null);
    if (signal.aborted)
      throw new CastleError("command/interrupted", { message: "The command was interrupted" });
    const parsed = statusShape.safeParse(parseJson(status)).data;
    const code =
      parsed?.status === "Success"
        ? "0"
        : parsed?.details?.causes.find((cause) => cause.reason === "ExitCode")?.message;
    if (code === undefined) throw lostError(command, quoteMessage(parsed?.message ?? reason));
    return { exitCode: Number(code), stderr: stderr.toString("utf8") };
  });
  // A caller that closes the command need not wait for it.
  finished.catch(() => undefined);
  return { stdin: createInput(socket), stdout, finished, close };
}

function createInput(socket: WebSocket): Writable {
  const send = (channel: number, content: Buffer, onSent?: () => void) =>
    socket.send(Buffer.concat([Buffer.of(channel), content]), () => onSent?.());
  return new Writable({
    highWaterMark: BUFFER_BYTES,
    writev(chunks: { chunk: Buffer }[], done) {
      let bytes = Buffer.concat(chunks.map(({ chunk }) => chunk));
      for (; bytes.length > MESSAGE_BYTES; bytes = bytes.subarray(MESSAGE_BYTES))
        send(CHANNEL.stdin, bytes.subarray(0, MESSAGE_BYTES));
      send(CHANNEL.stdin, bytes, done);
    },
    final: (done) => send(CHANNEL.close, Buffer.of(CHANNEL.stdin), done),
  });
}

function lostError({ namespace, pod }: PodCommand, reason: string): CastleError {
  const message = `A command in pod ${namespace}/${pod} did not finish: ${reason}`;
  return unreachableError(message, { details: { reason } });
}
