import type { IncomingMessage } from "node:http";
import { request, type RequestOptions } from "node:https";
import { abortAfter } from "../../support/abort-after.ts";

/**
 * Whether an API server answers there at all: any HTTP status counts, because anonymous access is off and a client
 * without credentials gets 401. The certificate is not checked: nothing is sent and nothing is believed.
 * @param timeout milliseconds
 */
export async function apiAnswers(
  host: string,
  port: number,
  timeout: number,
  signal?: AbortSignal,
): Promise<boolean> {
  // Loading all of Node's default CAs takes longer than the rest of the probe.
  const options = { host, port, path: "/version", ca: [], signal: abortAfter(signal, timeout) };
  return (await probeUnverified(options)) !== undefined;
}

/** A request that does not check the server's certificate, and discards the body. Undefined: there was no response. */
export function probeUnverified(options: RequestOptions): Promise<IncomingMessage | undefined> {
  return new Promise((resolve) => {
    request({ ...options, rejectUnauthorized: false, agent: false })
      .on("response", (response) => resolve(response.resume()))
      .on("error", () => resolve(undefined))
      .end();
  });
}
