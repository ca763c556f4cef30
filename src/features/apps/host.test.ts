import { expect, it } from "vitest";
import { parseRack } from "../../../test/fixtures/rack-castle.ts";
import { needsHairpin, selectHost, selectIssuer } from "./host.ts";

const { castle: rack } = parseRack("registry.lan/castle");

it("an application on a rack uses the wildcard host and its certificate", () => {
  const castle = { ...rack, ingress: { ...rack.ingress, hosts: ["a.example.com", "*.example.org"] } };
  expect(selectHost(castle, "shop", undefined)).toBe("shop.example.org");
  const hosts = ["shop.example.org", "a.example.com", "a.b.example.org"];
  expect(hosts.map((host) => selectIssuer(castle, host))).toEqual([undefined, undefined, "letsencrypt"]);
  expect(hosts.map((host) => needsHairpin(castle, host))).toEqual([false, false, true]);
});

it.each([undefined, "https://example.org", "*.example.org", "10.0.0.1"])(
  "the host %s is rejected as missing or invalid",
  (host) => {
    expect(() => selectHost(rack, "shop", host)).toThrow(/needs a host|not a valid host name/);
  },
);
