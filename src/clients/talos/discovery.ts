import { Client, credentials } from "@grpc/grpc-js";
import { CastleError } from "../../support/errors/castle-error.ts";
import { calls } from "./calls.ts";
import type { Endpoint } from "./client.ts";
import type { Method } from "./schema.ts";

/** Milliseconds for one call. */
const CALL_TIMEOUT_MS = 5_000;

/** The service where nodes publish their addresses to each other, and the cluster's name there. */
export interface DiscoveryTarget {
  /** From here. */
  readonly endpoint: Endpoint;
  /** undefined: without TLS, as Talos speaks to an http:// address; otherwise the name in the service's certificate. */
  readonly serverName: string | undefined;
  /** The Talos cluster ID, under which the nodes register. */
  readonly cluster: string;
}

/**
 * Removes a node from the discovery service, which would otherwise list it until its TTL (30 minutes) expires. An
 * unknown node is not an error.
 * @param affiliate the node's id, as Members list it
 * @throws CastleError talos/unreachable
 */
export function forgetAffiliate(target: DiscoveryTarget, affiliate: string): Promise<void> {
  return withDiscoveryService(target, `remove ${affiliate}`, (call) => forget(call, target, affiliate));
}

/** The ids of the cluster's nodes that the discovery service knows. @throws CastleError talos/unreachable */
export function knownAffiliates(target: DiscoveryTarget): Promise<readonly string[]> {
  return withDiscoveryService(target, "list the cluster's nodes", (call) => list(call, target));
}

/**
 * Makes the discovery service forget all nodes of the cluster.
 * @returns how many it knew
 * @throws CastleError talos/unreachable
 */
export function forgetAll(target: DiscoveryTarget): Promise<number> {
  return withDiscoveryService(target, "remove the cluster's nodes", async (call) => {
    const known = await list(call, target);
    await Promise.all(known.map((id) => forget(call, target, id)));
    return known.length;
  });
}

type CallService = <Request extends object, Answer extends object>(
  call: Method<Request, Answer>,
  request: Request,
) => Promise<Answer>;

async function list(call: CallService, { cluster }: DiscoveryTarget): Promise<readonly string[]> {
  const { affiliates } = await call(calls.affiliateList, { clusterId: cluster });
  return affiliates.map(({ id }) => id);
}

async function forget(call: CallService, { cluster }: DiscoveryTarget, affiliateId: string): Promise<void> {
  await call(calls.affiliateDelete, { clusterId: cluster, affiliateId });
}

/** @param what the call to the service, for the error */
async function withDiscoveryService<T>(
  { endpoint, serverName }: DiscoveryTarget,
  what: string,
  work: (call: CallService) => Promise<T>,
): Promise<T> {
  const address = `${endpoint.host}:${endpoint.port}`;
  const trust = serverName === undefined ? credentials.createInsecure() : credentials.createSsl();
  const client = new Client(address, trust, {
    "grpc.enable_http_proxy": 0,
    ...(serverName === undefined ? {} : { "grpc.ssl_target_name_override": serverName }),
  });
  const call: CallService = ({ path, requestSerialize, responseDeserialize }, request) =>
    new Promise((resolve, reject) => {
      const settings = { deadline: Date.now() + CALL_TIMEOUT_MS };
      client.makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        request,
        settings,
        (error, answer) => {
          if (error !== null) reject(error);
          else if (answer === undefined) reject(new Error("empty response"));
          else resolve(answer);
        },
      );
    });
  try {
    return await work(call);
  } catch (cause) {
    throw new CastleError("talos/unreachable", {
      message: `The discovery service at ${serverName ?? address} failed to ${what}: ${cause instanceof Error ? cause.message : String(cause)}`,
      hint: "entries expire 30 minutes after a node's last update",
      cause,
    });
  } finally {
    client.close();
  }
}
