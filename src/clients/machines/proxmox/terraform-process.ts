import { execa } from "execa";
import { createInterface } from "node:readline";
import { mapValues } from "es-toolkit";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { tryKill } from "../../../support/program.ts";
import { Secret } from "../../../support/secret.ts";
import { terraformMissingError } from "../terraform-program.ts";
import {
  type Diagnostic,
  parseMessage,
  type PlannedChange,
  type TerraformMessage,
} from "./terraform-message.ts";

/** Milliseconds that Terraform gets to finish what it is doing after an interrupt, before it is killed. */
const KILL_DELAY_MS = 20_000;

export interface TerraformCall {
  /** terraform or tofu. */
  readonly program: string;
  readonly directory: string;
  readonly args: readonly string[];
  /** Milliseconds. */
  readonly timeout: number;
  readonly env: Readonly<Record<string, string | Secret | undefined>>;
  readonly signal?: AbortSignal | undefined;
  readonly onMessage?: (message: TerraformMessage) => void;
  readonly onStart?: (pid: number) => Promise<void>;
}

export interface TerraformOutcome {
  readonly exitCode: number;
  /** Output other than machine-readable UI messages, such as the result of `show` or a crash trace. */
  readonly text: string;
  /** The same without standard error, which has warnings even if the command succeeds. */
  readonly stdout: string;
  readonly diagnostics: readonly Diagnostic[];
  readonly planned: readonly PlannedChange[];
}

/**
 * Runs Terraform in its own process group, so that it gets a Ctrl-C only once, from castle. A second interrupt makes
 * Terraform exit without saving its state.
 * @throws CastleError infra/terraform-missing, command/interrupted, command/timed-out
 */
export async function callTerraform(call: TerraformCall): Promise<TerraformOutcome> {
  call.signal?.throwIfAborted();
  const redact = redactor(call.env);
  const child = execa(call.program, call.args, {
    cwd: call.directory,
    env: revealSecrets(call.env),
    stdin: "ignore",
    buffer: false,
    reject: false,
    detached: true,
    cleanup: false,
  });
  const { pid } = child;
  let stopped: "interrupted" | "timed out" | undefined;
  let killer: NodeJS.Timeout | undefined;
  const stop = (why: "interrupted" | "timed out"): void => {
    if (stopped !== undefined || pid === undefined) return;
    stopped = why;
    child.kill("SIGINT");
    killer = setTimeout(() => tryKill(-pid, "SIGKILL"), KILL_DELAY_MS);
  };
  const interrupt = (): void => stop("interrupted");
  const timer = setTimeout(() => stop("timed out"), call.timeout);
  call.signal?.addEventListener("abort", interrupt, { once: true });
  const diagnostics: Diagnostic[] = [];
  const planned: PlannedChange[] = [];
  const text: string[] = [];
  const errors: string[] = [];
  try {
    const reading = Promise.all([
      eachLine(child.stdout, (raw) => {
        const line = redact(raw);
        const message = parseMessage(line);
        if (message?.type === "diagnostic") diagnostics.push(message.diagnostic);
        if (message?.type === "planned_change") planned.push(message.change);
        if (message === undefined && !line.startsWith('{"@')) text.push(line);
        if (message !== undefined) call.onMessage?.(message);
      }),
      eachLine(child.stderr, (line) => errors.push(redact(line))),
    ]);
    if (pid !== undefined) await call.onStart?.(pid);
    const [result] = await Promise.all([child, reading]);
    // An orphaned provider would keep creating machines that no state tracks.
    if (result.signal !== undefined && pid !== undefined) tryKill(-pid, "SIGKILL");
    if (result.code === "ENOENT") throw terraformMissingError(call.program);
    const command = `${call.program} ${call.args[0] ?? ""}`;
    if (stopped === "interrupted") {
      throw new CastleError("command/interrupted", { message: `${command} was interrupted` });
    }
    if (stopped === "timed out") {
      const message = `${command} did not finish in ${call.timeout} ms`;
      throw new CastleError("command/timed-out", { message, hint: "run the same command again to resume" });
    }
    const output = { text: [...errors, ...text].join("\n"), stdout: text.join("\n") };
    return { exitCode: result.exitCode ?? 1, ...output, diagnostics, planned };
  } finally {
    clearTimeout(timer);
    clearTimeout(killer);
    call.signal?.removeEventListener("abort", interrupt);
  }
}

async function eachLine(stream: NodeJS.ReadableStream | null, take: (line: string) => void): Promise<void> {
  if (stream === null) return;
  for await (const line of createInterface({ input: stream, crlfDelay: Number.POSITIVE_INFINITY }))
    take(line);
}

function revealSecrets(env: TerraformCall["env"]): Record<string, string | undefined> {
  return mapValues(env, (value) => (value instanceof Secret ? value.reveal() : value));
}

/** Redacts both the full token and its secret part. */
function redactor(env: TerraformCall["env"]): (text: string) => string {
  const secrets = Object.values(env)
    .filter((value) => value instanceof Secret)
    .flatMap((secret) => [secret.reveal(), secret.reveal().split("=").slice(1).join("=")])
    .filter((value) => value !== "");
  return (text) => secrets.reduce((redacted, secret) => redacted.replaceAll(secret, "***"), text);
}
