import { ADDRCONFIG, type LookupAddress, promises as dns } from "node:dns";
import { once } from "node:events";
import type { LookupFunction } from "node:net";
import { abortAfter } from "./abort-after.ts";

/** The resolver waits 5 s for each name server that is down, and Node runs only two lookups at a time. */
const LOOKUP_TIMEOUT_MS = 30_000;
const CACHE_MS = 60_000;

const lookups = new Map<string, Promise<LookupAddress[]>>();

/** Concurrent callers share one lookup. A failure is not kept. */
function lookUp(host: string): Promise<LookupAddress[]> {
  const known = lookups.get(host);
  if (known !== undefined) return known;
  const started = dns.lookup(host, { all: true, hints: ADDRCONFIG });
  const forget = () => lookups.delete(host);
  lookups.set(host, started);
  started.then(() => setTimeout(forget, CACHE_MS).unref(), forget);
  return started;
}

/** Looks a name up before connecting, so that a slow name server does not use up the connection's timeout. */
export async function waitForLookup({ hostname }: URL, signal: AbortSignal | undefined): Promise<void> {
  if (hostname.startsWith("[")) return;
  const limit = abortAfter(signal, LOOKUP_TIMEOUT_MS);
  limit.throwIfAborted();
  const done = new AbortController();
  try {
    await Promise.race([once(limit, "abort", { signal: done.signal }), lookUp(hostname)]);
  } finally {
    done.abort();
  }
  signal?.throwIfAborted();
  if (limit.aborted) throw new Error(`no name server answered for ${hostname}`);
}

/** The `lookup` option of a socket. */
export const cachedLookup: LookupFunction = (host, { all }, respond) => {
  lookUp(host).then(
    (found) =>
      all === true ? respond(null, found) : respond(null, found[0]?.address ?? "", found[0]?.family),
    (error: NodeJS.ErrnoException) => respond(error, []),
  );
};
