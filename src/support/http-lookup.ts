import dns, { type LookupAddress } from "node:dns";
import type { LookupFunction } from "node:net";
import { promisify } from "node:util";

const pending = new Map<string, Promise<LookupAddress[]>>();

/**
 * The `lookup` option of a socket. Connections that open together share one lookup, because Node.js runs only two at a
 * time. With a name server that is down, the last of 16 downloads would otherwise wait 40 s instead of 5.
 */
export const sharedLookup: LookupFunction = (host, options, respond) => {
  const lookup =
    pending.get(host) ??
    promisify(dns.lookup)(host, { ...options, all: true }).finally(() => pending.delete(host));
  pending.set(host, lookup);
  lookup.then(
    (found) =>
      options.all === true ? respond(null, found) : respond(null, found[0]?.address ?? "", found[0]?.family),
    (error: NodeJS.ErrnoException) => respond(error, []),
  );
};
