import { expect, it } from "vitest";
import { parseProxmoxCastle } from "../../../test/fixtures/proxmox-castle.ts";
import { needsHairpin, selectHost, selectIssuer } from "./host.ts";

const { castle: proxmox } = parseProxmoxCastle("registry.lan/castle");

it("an application on Proxmox uses the wildcard host and its certificate", () => {
  const castle = { ...proxmox, ingress: { ...proxmox.ingress, hosts: ["a.example.com", "*.example.org"] } };
  expect(selectHost(castle, "shop", undefined)).toBe("shop.example.org");
  const hosts = ["shop.example.org", "a.example.com", "a.b.example.org"];
  expect(hosts.map((host) => selectIssuer(castle, host))).toEqual([undefined, undefined, "letsencrypt"]);
  expect(hosts.map((host) => needsHairpin(castle, host))).toEqual([false, false, true]);
});

it.each([undefined, "https://example.org", "*.example.org", "10.0.0.1"])(
  "the host %s is rejected as missing or invalid",
  (host) => {
    expect(() => selectHost(proxmox, "shop", host)).toThrow(/needs a host|not a valid host name/);
  },
);
