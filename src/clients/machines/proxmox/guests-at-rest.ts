import { CastleError } from "../../../support/errors/castle-error.ts";
import type { Castle } from "../../../spec/castle.ts";
import { poll } from "../../../support/poll.ts";
import type { ProxmoxClient, Guest } from "./proxmox-client.ts";

/** How long Proxmox may keep creating a machine after castle was interrupted: it copies the whole image. */
const CREATION_TIMEOUT_MS = 600_000;

/** Receives the reason of a long wait. */
export type WaitListener = (message: string) => void;

/**
 * Lists all guests, after waiting until none of the cluster's VMs is still being created. Such a VM has no name or tags
 * yet, so it is identified by its id.
 * @throws CastleError infra/machine-unfinished
 */
export async function guestsAtRest(
  client: ProxmoxClient,
  castle: Castle,
  {
    signal,
    onWait,
  }: { readonly signal?: AbortSignal | undefined; readonly onWait?: WaitListener | undefined } = {},
): Promise<readonly Guest[]> {
  const ids = new Set(castle.nodes.map(({ vmid }) => vmid));
  let waitedFor = { vmid: 0, host: "" };
  return await poll(
    async () => {
      const guests = await client.guests(signal);
      const candidates = guests.filter(({ vmid, isBeingMade }) => isBeingMade && ids.has(vmid));
      if (candidates.length === 0) return guests;
      const hosts = await client.hosts(signal);
      // Do not wait for guests on offline hosts.
      const unfinished = candidates.find(({ host }) => hosts.get(host) === "online");
      if (unfinished === undefined) return guests;
      waitedFor = unfinished;
      onWait?.(`${unfinished.host} is still creating VM ${unfinished.vmid}`);
      return undefined;
    },
    {
      interval: 1000,
      timeout: CREATION_TIMEOUT_MS,
      signal,
      onTimeout: () => {
        const { vmid, host } = waitedFor;
        return new CastleError("infra/machine-unfinished", {
          message: `VM ${vmid} on ${host} has been locked as "being created" for ${CREATION_TIMEOUT_MS / 60_000} minutes`,
          hint: `check the tasks of ${host} in Proxmox, and wait if one is still creating or restoring it; otherwise run there: qm unlock ${vmid}; then run the same command again`,
          details: { vmid, host },
        });
      },
    },
  );
}
