import { type ChildProcess, spawn } from "node:child_process";
import { mkdir, open, readFile, rename, rm, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { Report } from "../../support/journal/step.ts";
import { tryPoll } from "../../support/poll.ts";
import { endProcess, identify, type ProcessIdentity } from "../../support/process-identity.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import { enterNamespace } from "./namespace.ts";

export interface Program {
  /** Names the pid file and the log. */
  readonly name: string;
  readonly command: readonly [string, ...string[]];
  /** The entire environment except PATH. The daemon's environment is not inherited. */
  readonly env?: Readonly<Record<string, string>>;
  /** Network namespace to run in; undefined: the daemon's. */
  readonly namespace?: string;
}

export interface SupervisionOptions {
  readonly pidFile: string;
  readonly log: string;
  readonly report: Report | undefined;
  readonly restarts: number;
}

export type ProcessState =
  | { readonly kind: "running"; readonly identity: ProcessIdentity }
  | { readonly kind: "restarting"; readonly attempt: number }
  | { readonly kind: "stopped" }
  | { readonly kind: "failed"; readonly detail: string };

const PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const RESTART_WINDOW_MS = 60_000;
const MAX_LOG_BYTES = 8 * 1024 * 1024;

/** A program that is restarted when it exits, a limited number of times. */
export class SupervisedProcess {
  readonly #program: Program;
  readonly #options: SupervisionOptions;
  readonly #stopping = new AbortController();
  #state: ProcessState = { kind: "restarting", attempt: 0 };
  #supervision: Promise<void> = Promise.resolve();
  #exitTimes: number[] = [];

  private constructor(program: Program, options: SupervisionOptions) {
    this.#program = program;
    this.#options = options;
  }

  static async start(program: Program, options: SupervisionOptions): Promise<SupervisedProcess> {
    const supervised = new SupervisedProcess(program, options);
    await mkdir(dirname(options.log), { recursive: true, mode: 0o700 });
    await rotate(options.log);
    const first = await supervised.#spawn();
    supervised.#supervision = supervised.#supervise(first);
    return supervised;
  }

  get name(): string {
    return this.#program.name;
  }

  get state(): ProcessState {
    return this.#state;
  }

  /**
   * Waits until `check` returns true.
   * @throws CastleError lan/service-failed if the program ends before, or takes longer than `timeout` milliseconds
   */
  async ready(check: () => Promise<boolean>, timeout = 20_000): Promise<void> {
    const look = async () => {
      if (await check()) return true;
      if (this.#exitTimes.length > 0) throw await this.#failure("exited before it was ready");
      return undefined;
    };
    if (await tryPoll(look, { interval: 20, timeout })) return;
    throw await this.#failure(`was not ready within ${timeout} ms`);
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#endProcess();
    await this.#supervision;
    await rm(this.#options.pidFile, { force: true });
    this.#state = { kind: "stopped" };
  }

  async #spawn(): Promise<ChildProcess> {
    const { command, env, namespace } = this.#program;
    // The kernel kills the program whenever its daemon exits.
    const args = [
      "--pdeathsig",
      "KILL",
      ...(namespace === undefined ? [] : enterNamespace(namespace)),
      ...command,
    ];
    const log = await open(this.#options.log, "a", 0o600);
    try {
      const child = spawn("setpriv", args, {
        env: { PATH, ...env },
        stdio: ["ignore", log.fd, log.fd],
        // A separate process group, so Ctrl-C in the daemon's terminal does not reach it.
        detached: true,
      });
      await new Promise<void>((resolve, reject) => child.once("spawn", resolve).once("error", reject));
      await this.#writePidFile(child);
      return child;
    } finally {
      await log.close();
    }
  }

  /** If the LAN was removed in the meantime, the program must be stopped, because it could never be found again. */
  async #writePidFile(child: ChildProcess): Promise<void> {
    try {
      const identity = child.pid === undefined ? undefined : await identify(child.pid);
      if (identity === undefined) return;
      await writeFileAtomic(this.#options.pidFile, `${JSON.stringify(identity)}\n`);
      this.#state = { kind: "running", identity };
    } catch (error) {
      child.kill("SIGKILL");
      throw error;
    }
  }

  async #supervise(first: ChildProcess): Promise<void> {
    let child = first;
    for (;;) {
      const detail = await waitForExit(child);
      if (this.#stopping.signal.aborted) return;
      const now = performance.now();
      this.#exitTimes = [...this.#exitTimes.filter((end) => end > now - RESTART_WINDOW_MS), now];
      const attempt = this.#exitTimes.length;
      if (attempt > this.#options.restarts) {
        this.#giveUp(`${detail}; it exited ${attempt} times within a minute`);
        return;
      }
      this.#state = { kind: "restarting", attempt };
      this.#options.report?.({
        type: "warning",
        message: `${this.name} on the lab's LAN ${detail}; restarting it`,
        hint: `see its log: ${this.#options.log}`,
      });
      const pause = Math.min(100 * 2 ** (attempt - 1), 5_000);
      await delay(pause, undefined, { signal: this.#stopping.signal }).catch(() => {});
      if (this.#stopping.signal.aborted) return;
      try {
        child = await this.#spawn();
      } catch (error) {
        this.#giveUp(String(error));
        return;
      }
      if (this.#stopping.signal.aborted) await this.#endProcess();
    }
  }

  async #endProcess(): Promise<void> {
    if (this.#state.kind === "running") await endProcess(this.#state.identity);
  }

  #giveUp(detail: string): void {
    this.#state = { kind: "failed", detail };
    this.#options.report?.({
      type: "warning",
      message: `${this.name} on the lab's LAN will not be restarted: it ${detail}`,
      hint: `see its log: ${this.#options.log}`,
    });
  }

  async #failure(what: string): Promise<CastleError> {
    const log = await readFile(this.#options.log, "utf8").catch(() => "");
    const lastLines = log.trimEnd().split("\n").slice(-5).join("\n");
    return new CastleError("lan/service-failed", {
      message: `${this.name} on the lab's LAN ${what}: ${lastLines === "" ? "no output" : lastLines}`,
      hint: `read ${this.#options.log}`,
      details: { service: this.name, log: this.#options.log },
    });
  }
}

function waitForExit(child: ChildProcess): Promise<string> {
  return new Promise((resolve) => {
    const report = () =>
      resolve(
        child.signalCode === null
          ? `exited with code ${child.exitCode}`
          : `was killed by ${child.signalCode}`,
      );
    if (child.exitCode !== null || child.signalCode !== null) report();
    else child.once("exit", report);
  });
}

async function rotate(log: string): Promise<void> {
  const size = (await stat(log).catch(() => undefined))?.size ?? 0;
  if (size > MAX_LOG_BYTES) await rename(log, `${log}.1`);
}
