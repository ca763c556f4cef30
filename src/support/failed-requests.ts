import { channel } from "node:diagnostics_channel";

const MAX_REQUESTS = 10;
const failures = channel("castle.failed-request");

/** Announces a failed request to Proxmox, Talos, or Kubernetes, for a bug report. The caller may still handle it. */
export function noteFailedRequest(request: string, response: string): void {
  failures.publish(`> ${request}\n< ${response}`);
}

export interface FailedRequests {
  readonly list: () => readonly string[];
  readonly stop: () => void;
}

/** Collects the last distinct failed requests of this process, oldest first. */
export function watchFailedRequests(): FailedRequests {
  let requests: readonly string[] = [];
  const add = (request: unknown) => {
    requests = [...requests.filter((other) => other !== request), String(request)].slice(-MAX_REQUESTS);
  };
  failures.subscribe(add);
  return { list: () => requests, stop: () => failures.unsubscribe(add) };
}
