import { expect, test } from "vitest";
import { type ProbeResult, findHolder, probeAddresses } from "./arp-probe.ts";

const MAC = "BC:24:11:00:00:01";
const ADDRESS = "192.168.1.230";
const entry = { address: ADDRESS, mac: MAC, permanent: false };
const cards = [{ cidr: "192.168.1.7/24", mac: "02:00:00:00:00:07" }];
const noResponse: ProbeResult = { address: ADDRESS, port: undefined, before: [], after: [] };

test.each<[string, ProbeResult, readonly string[] | undefined]>([
  ["absent if no ARP entry appears", noResponse, []],
  ["a host that responds only to ARP", { ...noResponse, after: [entry] }, [MAC]],
  ["a cached host with an open port", { ...noResponse, port: 443, before: [entry], after: [entry] }, [MAC]],
  ["unknown with only a stale ARP entry", { ...noResponse, before: [entry], after: [entry] }, undefined],
  [
    "this host for its own address",
    { ...noResponse, address: "192.168.1.7", port: 22 },
    ["02:00:00:00:00:07"],
  ],
  ["unknown behind a router", { ...noResponse, address: "10.0.0.1" }, undefined],
  ["unknown without an ARP table", { ...noResponse, after: undefined }, undefined],
])("the holder of an address is %s", (_, sight, holders) =>
  expect(findHolder(cards, sight)).toEqual(holders),
);

test("the probe detects a host even if it refuses connections", async () => {
  const [sight] = await probeAddresses(["127.0.0.1"]);
  expect(sight?.port).toBeDefined();
});
