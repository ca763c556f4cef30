import { CastleError } from "../../support/errors/castle-error.ts";
import { poolAddresses } from "../../manifests/platform/pool.ts";
import type { Castle } from "../../spec/castle.ts";
import type { Infrastructure } from "./infrastructure.ts";

/** The context for address probes. */
interface ProbeContext {
  readonly castle: Castle;
  readonly infrastructure: Pick<Infrastructure, "holders" | "occupant">;
  readonly signal: AbortSignal;
}

export interface OccupiedAddress {
  readonly who: string;
  readonly address: string;
  readonly occupant: string;
}

/** The new addresses at which other hosts respond, including those of the load balancers. */
export async function findOccupiedAddresses(
  run: ProbeContext,
  edited: Castle,
): Promise<readonly OccupiedAddress[]> {
  const taken = await findOccupants(run.infrastructure, newAddresses(run.castle, edited));
  const own = await findOwnServices(
    run,
    taken.map(({ address }) => address),
  );
  return taken.filter(({ address }) => !own.has(address));
}

export async function findOccupants<Place extends { readonly address: string }>(
  infrastructure: Pick<Infrastructure, "occupant">,
  wanted: readonly Place[],
): Promise<readonly (Place & { readonly occupant: string })[]> {
  const answers = wanted.map(async (place) => {
    const occupant = await infrastructure.occupant(place.address);
    return occupant === undefined ? [] : [{ ...place, occupant }];
  });
  return (await Promise.all(answers)).flat();
}

export function addressTakenError(taken: readonly OccupiedAddress[], advice: string): CastleError {
  return new CastleError("lifecycle/address-taken", {
    message: taken
      .map(({ who, address, occupant }) => `${address}, intended for ${who}, is in use by ${occupant}`)
      .join("; "),
    hint: `${advice}, or disconnect the other machine`,
    details: { taken },
  });
}

/** Current addresses of nodes and VIP are skipped, because they will be free, and so is an unchanged pool. */
function newAddresses(castle: Castle, edited: Castle): readonly Omit<OccupiedAddress, "occupant">[] {
  const own = new Set([castle.network.vip, ...castle.nodes.map(({ address }) => address)]);
  const pool = new Set(poolAddresses(castle.loadBalancer?.pool));
  return [
    ...(edited.network.vip === undefined ? [] : [{ who: "the VIP", address: edited.network.vip }]),
    ...edited.nodes.map(({ name, address }) => ({ who: name, address })),
    ...poolAddresses(edited.loadBalancer?.pool)
      .filter((address) => !pool.has(address))
      .map((address) => ({ who: "the load balancers", address })),
  ].filter(({ address }) => !own.has(address));
}

/**
 * Addresses of the current pool at which a node of the cluster responds. They belong to its Services and will be free
 * too.
 */
async function findOwnServices(
  { castle, infrastructure, signal }: ProbeContext,
  taken: readonly string[],
): Promise<ReadonlySet<string>> {
  const pool = new Set(poolAddresses(castle.loadBalancer?.pool));
  const pooled = taken.filter((address) => pool.has(address));
  if (pooled.length === 0) return new Set();
  const cards = new Set(castle.nodes.map(({ mac }) => mac));
  const holders = await infrastructure.holders(pooled, signal);
  // If the MAC addresses are unknown, the spec decides: the pool belongs to the cluster.
  return new Set(
    pooled.filter((address) => (holders?.get(address) ?? []).every((mac) => cards.has(mac) || cards.has(""))),
  );
}
