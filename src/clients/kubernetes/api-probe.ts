import { request } from "node:https";
import { abortAfter } from "../../support/abort-after.ts";

/**
 * Whether an API server answers there at all: any HTTP status counts, because anonymous access is off and a client
 * without credentials gets 401. The certificate is not checked: nothing is sent and nothing is believed.
 * @param timeout milliseconds
 */
export function apiAnswers(
  host: string,
  port: number,
  timeout: number,
  signal?: AbortSignal,
): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = request({
      host,
      port,
      path: "/version",
      rejectUnauthorized: false,
      // Loading all of Node's default CAs takes longer than the rest of the probe.
      ca: [],
      agent: false,
      signal: abortAfter(signal, timeout),
    });
    probe.on("response", (response) => {
      response.resume();
      resolve(true);
    });
    probe.on("error", () => resolve(false));
    probe.end();
  });
}
