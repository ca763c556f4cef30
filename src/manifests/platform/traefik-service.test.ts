import { expect, test } from "vitest";
import { parseCastle, PROXMOX_SPEC } from "../../../test/fixtures/proxmox-spec.ts";
import { componentNames } from "./components.ts";
import { renderIngressService } from "./traefik-service.ts";

const LAB = "castle: home\nhypervisor: lab\ngitops: {}\n";
const EXTERNAL = `${LAB}loadBalancer: { provider: external }\n`;
const CILIUM = `${LAB}network: { cni: cilium }\nloadBalancer: { provider: cilium }\n`;
const render = (spec: string) => renderIngressService(parseCastle(spec), { name: "traefik" });

test("MetalLB is asked for ingress.address", () => {
  expect(render(`${LAB}ingress: { address: 192.168.1.235 }`).metadata.annotations).toEqual({
    "metallb.io/loadBalancerIPs": "192.168.1.235",
  });
});

test("Cilium is asked for the pool's first address, and may announce it from any node", () => {
  expect(render(CILIUM)).toMatchObject({
    metadata: { annotations: { "lbipam.cilium.io/ips": "192.168.1.230" } },
    spec: { externalTrafficPolicy: "Cluster" },
  });
  expect(componentNames(parseCastle(CILIUM))).not.toContain("metallb");
});

test.each([
  ["in a lab", EXTERNAL],
  ["on Proxmox without a pool", PROXMOX_SPEC.replace(/loadBalancer.*/, "")],
])("an external load balancer %s gets the user's settings, and any address", (_, base) => {
  const spec = `${base}ingress: { address: 10.9.0.1, service: { labels: { bgp: lan }, loadBalancerClass: io.cilium/bgp-control-plane, externalTrafficPolicy: Local } }`;
  expect(render(spec)).toMatchObject({
    metadata: { labels: { bgp: "lan" } },
    spec: {
      loadBalancerIP: "10.9.0.1",
      loadBalancerClass: "io.cilium/bgp-control-plane",
      externalTrafficPolicy: "Local",
    },
  });
  expect(componentNames(parseCastle(spec))).not.toContain("metallb");
});

test("an address is not requested twice", () => {
  const ingress =
    "ingress: { address: 10.9.0.1, service: { annotations: { metallb.io/loadBalancerIPs: 10.9.0.1 } } }";
  expect(render(EXTERNAL + ingress)).not.toHaveProperty("spec.loadBalancerIP");
});

test.each([
  ["the address of the gateway", `${EXTERNAL}ingress: { address: 192.168.1.1 }`],
  ["not in loadBalancer.pool", `${LAB}ingress: { address: 192.168.1.99 }`],
  ["a load balancer other than metallb", `${LAB}ingress: { service: { loadBalancerClass: mine } }`],
  ["needs network.cni: cilium", `${LAB}loadBalancer: { provider: cilium }`],
  ["from a node without Traefik", `${CILIUM}ingress: { service: { externalTrafficPolicy: Local } }`],
  ["quote numbers and booleans", `${EXTERNAL}ingress: { service: { labels: { bgp: true } } }`],
])("a spec is refused: %s", (message, spec) => {
  expect(() => parseCastle(spec)).toThrow(message);
});
