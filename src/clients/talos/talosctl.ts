import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import { run } from "../../support/run.ts";
import { withTemporaryFolder } from "../../support/scratch-folder.ts";
import { parseRejections } from "./rejections.ts";

export interface Talosctl {
  /** Path of the program, or its name if it is on PATH, or a function that finds it. */
  readonly path: string | (() => Promise<string>);
  /** A folder that only its owner may read; secrets pass through a short-lived folder in it. */
  readonly folder: string;
  readonly signal?: AbortSignal | undefined;
}

/** Only ends a hang. `gen secrets` searches for RSA primes, so its time varies tenfold on the same processor. */
const TIMEOUT_MS = 300_000;

/** @throws CastleError talos/render-failed, command/missing, command/timed-out, command/interrupted */
export async function runTalosctl(tool: Talosctl, args: readonly string[]): Promise<string> {
  try {
    const options = { timeout: TIMEOUT_MS, signal: tool.signal, explain: explainFailure };
    return (await run(await locate(tool.path), args, options)).stdout;
  } catch (error) {
    if (!(error instanceof CastleError) || error.code !== "command/failed") throw error;
    throw new CastleError("talos/render-failed", {
      message: error.message,
      hint: "run castle validate to check the Talos and Kubernetes versions and the patches in castle.yaml",
      cause: error,
      details: error.details,
    });
  }
}

function explainFailure(output: string): string {
  return parseRejections(output).join("; ");
}

function locate(path: Talosctl["path"]): Promise<string> | string {
  return typeof path === "string" ? path : path();
}

export interface TalosctlAnswer {
  readonly stdout: string;
  /** Empty if talosctl accepted its input. They may quote values of patches: see `hidePatchValues`. */
  readonly rejections: readonly string[];
}

/** Runs talosctl on the user's patches. @throws CastleError command/… */
export async function tryTalosctl(
  { path, signal }: Talosctl,
  args: readonly string[],
): Promise<TalosctlAnswer> {
  // Exit code 2 is a panic, which a key without a value can cause.
  const options = { timeout: TIMEOUT_MS, accept: [1, 2], signal };
  const { exitCode, stdout, stderr } = await run(await locate(path), args, options);
  // `run` drops the last line break, which may belong to a file or manifest.
  return {
    stdout: `${stdout}\n`,
    rejections: exitCode === 0 ? [] : parseRejections(stderr),
  };
}

/** Gives `work` a folder of mode 0700 for files that talosctl wants to read or write, and removes it afterwards. */
export async function withScratchFolder<Result>(
  tool: Talosctl,
  work: (folder: string) => Promise<Result>,
): Promise<Result> {
  await mkdir(tool.folder, { recursive: true, mode: 0o700 });
  return withTemporaryFolder(join(tool.folder, ".talosctl-"), work);
}
