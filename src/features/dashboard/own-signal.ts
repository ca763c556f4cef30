/**
 * Runs work with a separate signal that aborts with `parent`. Node 20 retains signals derived with AbortSignal.any
 * for the lifetime of their source, so a watcher would leak a gigabyte a day.
 */
export async function withOwnSignal<T>(
  parent: AbortSignal,
  work: (own: AbortController) => Promise<T>,
): Promise<T> {
  const own = new AbortController();
  const abort = () => own.abort(parent.reason);
  if (parent.aborted) abort();
  parent.addEventListener("abort", abort);
  try {
    return await work(own);
  } finally {
    parent.removeEventListener("abort", abort);
  }
}
