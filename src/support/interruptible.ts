import { CastleError } from "./errors/castle-error.ts";

/** Stops waiting for work that ignores the signal. The work itself continues. @throws CastleError command/interrupted */
export function interruptible<T>(signal: AbortSignal, work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const interrupt = () =>
      reject(new CastleError("command/interrupted", { message: "the wait was canceled" }));
    if (signal.aborted) interrupt();
    signal.addEventListener("abort", interrupt, { once: true });
    work.finally(() => signal.removeEventListener("abort", interrupt)).then(resolve, reject);
  });
}
