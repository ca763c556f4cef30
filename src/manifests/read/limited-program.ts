import { execFile } from "node:child_process";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { Environment } from "../../support/http.ts";

const TIMEOUT_MS = 60_000;
const MAX_MEMORY_KIB = 1024 ** 2;
export const NOT_INSTALLED = "is not installed";

/** `error` is the program's own text and may contain secrets. `failure` means that it gave no result. */
export type Outcome<T> = { readonly output: T } | { readonly error: string } | { readonly failure: string };

export interface RunSettings {
  readonly env: Environment;
  readonly signal?: AbortSignal | undefined;
  /** Milliseconds for one run. */
  readonly timeout?: number;
}

interface Limits {
  readonly name: string;
  /** After this many, the program is not run again. */
  readonly maxTimeouts: number;
  readonly maxOutputMb: number;
  readonly extractError: (stderr: string) => string | undefined;
}

/** Runs Helm or kustomize with limited time, memory, and output. Runs are parallel, so each uses one thread. */
export class LimitedProgram {
  timeouts = 0;
  readonly #limits: Limits;

  constructor(limits: Limits) {
    this.#limits = limits;
  }

  run(
    command: readonly string[],
    settings: RunSettings & { cwd?: string },
    input = "",
  ): Promise<Outcome<string>> {
    const { name, maxTimeouts, maxOutputMb, extractError } = this.#limits;
    if (this.timeouts >= maxTimeouts) return Promise.resolve({ failure: "timed out on earlier inputs" });
    const { signal, cwd, timeout = TIMEOUT_MS } = settings;
    const env = { ...settings.env, GOMAXPROCS: "1", GOMEMLIMIT: `${MAX_MEMORY_KIB / 2}KiB` };
    const options = {
      cwd,
      env,
      signal,
      timeout,
      maxBuffer: maxOutputMb * 1e6,
      killSignal: "SIGKILL",
    } as const;
    const args = ["-c", `ulimit -d ${MAX_MEMORY_KIB} 2>/dev/null; exec "$@"`, "sh", ...command];
    return new Promise((resolve, reject) => {
      const fail = (failure: string) => resolve({ failure });
      const { stdin } = execFile("/bin/sh", args, options, (failed, output, stderr) => {
        const error = extractError(stderr);
        if (signal?.aborted === true)
          reject(new CastleError("command/interrupted", { message: `${name} was interrupted` }));
        else if (failed === null) resolve({ output });
        else if (failed.name === "RangeError") fail(`printed more than ${maxOutputMb} MB`);
        else if (failed.code === 1 && error !== undefined) resolve({ error });
        else if (failed.code === 127) fail(NOT_INSTALLED);
        else if (/out of memory|cannot allocate memory/.test(stderr)) fail("needs more than 1 GiB of memory");
        else if (failed.killed === true) {
          this.timeouts += 1;
          fail(`did not finish in ${timeout / 1000} s`);
        } else fail(`failed with status ${failed.code ?? failed.signal}`);
      });
      // The program may exit without reading its input.
      stdin?.on("error", () => undefined).end(input);
    });
  }
}
