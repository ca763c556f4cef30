import { expect, test } from "vitest";
import { INGRESS, platformCastle } from "../../../test/fixtures/examination/platform.ts";
import { shiftLayout } from "../../spec/edit/layout.ts";
import { smallestEdit } from "../../spec/edit/spec-edit.ts";
import type { Castle } from "../../spec/castle.ts";
import { findChangedRecords } from "../platform/dns-records.ts";
import { findOccupiedAddresses } from "./occupied-addresses.ts";

const castle = platformCastle();
const STRANGER = "02:00:00:00:00:99";
const [node] = castle.nodes;

function shifted(to: string, pool?: string): Castle {
  const text = "castle: fortress\nhypervisor: lab\ngitops: {}\n";
  return smallestEdit({ text, former: [] }, "castle.yaml", shiftLayout(castle, to, pool)).castle;
}

/** The addresses that a shift finds occupied on a network where these hosts respond, with or without their ARP entries. */
async function taken(edited: Castle, there: Readonly<Record<string, string>>, arp = true) {
  const found = await findOccupiedAddresses(
    {
      castle,
      signal: new AbortController().signal,
      infrastructure: {
        occupant: (address) => Promise.resolve(there[address]),
        holders: (addresses) =>
          Promise.resolve(
            arp ? new Map(addresses.map((address) => [address, [there[address] ?? ""]])) : undefined,
          ),
      },
    },
    edited,
  );
  return found.map(({ who, address }) => `${who} ${address}`);
}

test("a device in the new load balancer pool is reported as occupying its address", async () => {
  const printer = { "192.168.1.243": STRANGER };
  expect(await taken(shifted("192.168.1.221"), printer)).toEqual(["the load balancers 192.168.1.243"]);
  const pool = shifted("192.168.1.211", "192.168.1.240-192.168.1.249");
  expect(await taken(pool, printer)).toEqual(["the load balancers 192.168.1.243"]);
});

test("a node's new address is free if the cluster's ingress holds it, but not another host", async () => {
  const edited = shifted("192.168.1.226");
  expect(edited.nodes.at(-1)?.address).toBe(INGRESS);
  expect(await taken(edited, { [INGRESS]: node?.mac ?? "" })).toEqual([]);
  expect(await taken(edited, { [INGRESS]: "a host that answers on port 443" }, false)).toEqual([]);
  expect(await taken(edited, { [INGRESS]: STRANGER })).toEqual([`fortress-worker-2 ${INGRESS}`]);
});

test("a shift lists the DNS records that the user has to change", () => {
  const edited = shifted("192.168.1.221");
  expect(findChangedRecords({ castle, infrastructure: {} }, edited)).toEqual([
    { host: "blog.fortress.lan", address: "192.168.1.240" },
  ]);
  expect(
    findChangedRecords({ castle, infrastructure: { announce: () => Promise.resolve() } }, edited),
  ).toEqual([]);
  expect(findChangedRecords({ castle, infrastructure: {} }, castle)).toEqual([]);
});
