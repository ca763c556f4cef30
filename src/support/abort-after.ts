/**
 * Aborts with `signal`, or with a TimeoutError. `AbortSignal.any` alone holds its sources weakly, so in Node.js 20 a
 * garbage collection cancels the timeout.
 * @param timeout milliseconds
 */
export function abortAfter(signal: AbortSignal | undefined, timeout: number): AbortSignal {
  const timer = AbortSignal.timeout(timeout);
  const combined = AbortSignal.any(signal === undefined ? [timer] : [signal, timer]);
  // Node.js retains a timeout signal that has a listener, and the listener retains the result.
  timer.addEventListener("abort", () => combined, { once: true });
  return combined;
}
