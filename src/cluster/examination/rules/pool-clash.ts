import { isInRange, parseAddress } from "../../../spec/address.ts";
import type { DoctorInput, Rule, FindingBody } from "../rule.ts";
import type { Examination } from "../examination.ts";
import { type AddressPool, addressPools } from "../../../manifests/read/objects/address-pools.ts";
import { services } from "../../../manifests/read/objects/services.ts";
import { describeMac, findHolders } from "../address-holders.ts";
import { editCommand } from "../../../manifests/read/remedy.ts";

export const poolClash: Rule = {
  id: "pool-clash",
  title: "A load balancer pool contains an address that is already in use",
  requiredKinds: ["IPAddressPool", "Service"],
  byArp: true,
  diagnose: (input) => {
    const { examination } = input;
    const pools = addressPools(input.manifests);
    const assigned = new Set(services(input.manifests).flatMap(({ addresses }) => addresses));
    return [
      ...findOverlaps(input, pools),
      ...pools.flatMap((pool) => [
        ...(examination === undefined ? [] : findSpecClashes(input, pool, examination)),
        ...(examination === undefined ? [] : findForeignHolders(input, pool, examination, assigned)),
      ]),
    ];
  },
};

function findOverlaps(input: DoctorInput, pools: readonly AddressPool[]): readonly FindingBody[] {
  return pools.flatMap((pool, index) =>
    pools
      .slice(index + 1)
      // A pool that is defined in two files belongs to two clusters.
      .filter(({ object }) => object !== pool.object)
      .filter((other) =>
        pool.ranges.some((one) => other.ranges.some((two) => one.first <= two.last && two.first <= one.last)),
      )
      .map((other) => ({
        severity: "critical" as const,
        object: pool.object,
        message: `it overlaps with ${other.object}`,
        evidence: [`${pool.manifest.origin}: ${pool.text}`, `${other.manifest.origin}: ${other.text}`],
        fix: "put each address in only one pool",
        command: editCommand(input, other.manifest),
      })),
  );
}

/** The addresses that castle.yaml assigns. */
function listTaken({ castle: { nodes, network } }: Examination) {
  return [
    ...nodes.map(({ name, address }) => ({ who: name, address })),
    ...(network.vip === undefined ? [] : [{ who: "the VIP", address: network.vip }]),
    { who: "the gateway", address: network.gateway },
  ];
}

/** Finds pools that contain a node, VIP or gateway address. */
function findSpecClashes(input: DoctorInput, pool: AddressPool, examination: Examination): FindingBody[] {
  return listTaken(examination)
    .filter(({ address }) => poolContains(pool, address))
    .map(({ who, address }) => ({
      severity: "critical",
      object: pool.object,
      message: `it contains ${address}, which belongs to ${who}`,
      evidence: [`${pool.manifest.origin}: ${pool.text}`, `castle.yaml: ${who} ${address}`],
      fix: "remove the address from the pool",
      command: editCommand(input, pool.manifest),
    }));
}

/** Finds unassigned pool addresses that reply to ARP. */
function findForeignHolders(
  input: DoctorInput,
  pool: AddressPool,
  examination: Examination,
  assigned: ReadonlySet<string>,
): readonly FindingBody[] {
  const { lan } = examination;
  if (lan.unreachable !== undefined) return [];
  const known = new Set(listTaken(examination).map(({ address }) => address));
  return [...(lan.holders?.keys() ?? [])].flatMap((address): FindingBody | [] => {
    const [mac, ...others] = findHolders(input, address) ?? [];
    // Multiple holders are reported by `address-conflict`.
    if (mac === undefined || others.length > 0 || assigned.has(address) || known.has(address)) return [];
    if (!poolContains(pool, address)) return [];
    return {
      severity: "critical",
      object: address,
      message: `it is unassigned in ${pool.object}, but ${describeMac(examination, mac)} uses it`,
      evidence: [
        `${pool.object}: ${pool.text}`,
        `no Service of type LoadBalancer has ${address}`,
        `ARP: who has ${address}? ${describeMac(examination, mac)}`,
      ],
      fix: "give that machine another address, or remove this one from the pool",
      command: editCommand(input, pool.manifest),
    };
  });
}

export function poolContains({ ranges }: AddressPool, address: string): boolean {
  const number = parseAddress(address);
  return ranges.some((range) => isInRange(range, number));
}
