import type { Finding } from "../../../manifests/read/finding.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import type { UpgradeCheck } from "../../../spec/castle.ts";
import { run } from "../../../support/run.ts";
import { abortAfter } from "../../../support/abort-after.ts";

/** Milliseconds for one check. */
const CHECK_TIMEOUT_MS = 30_000;

/** The checks of castle.yaml that fail now; all run in parallel. */
export async function findFailingUserChecks(
  checks: readonly UpgradeCheck[],
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const found = await Promise.all(
    checks.map(async (check): Promise<readonly Finding[]> => {
      const failure = await ("url" in check
        ? checkUrl(check.url, signal)
        : checkCommand(check.command, signal));
      const object = "url" in check ? check.url : check.command;
      return failure === undefined ? [] : [{ severity: "critical", object, message: failure }];
    }),
  );
  return found.flat();
}

/** @returns why the check fails; undefined: it passes */
async function checkUrl(url: string, signal: AbortSignal): Promise<string | undefined> {
  try {
    const ended = abortAfter(signal, CHECK_TIMEOUT_MS);
    const { ok, status, body } = await fetch(url, { signal: ended });
    await body?.cancel();
    return ok ? undefined : `it returns HTTP ${status}`;
  } catch (error) {
    signal.throwIfAborted();
    const { cause } = error instanceof Error ? error : {};
    return `it does not respond: ${cause instanceof Error ? cause.message : String(error)}`;
  }
}

async function checkCommand(command: string, signal: AbortSignal): Promise<string | undefined> {
  try {
    await run("/bin/sh", ["-c", command], { timeout: CHECK_TIMEOUT_MS, signal });
    return undefined;
  } catch (error) {
    if (isFailure(error)) return error.message;
    throw error;
  }
}
