import type { Disease } from "../disease.ts";
import { addressPools } from "../manifests/address-pools.ts";
import { indexWarnings } from "../manifests/events.ts";
import { services } from "../manifests/services.ts";
import { editCommand } from "../remedy.ts";

/** Pending for ever: MetalLB says why in an event that is easily missed. */
export const loadBalancerAddress: Disease = {
  id: "load-balancer-address",
  title: "A Service gets no address",
  requiredKinds: ["Service", "Event", "IPAddressPool"],
  diagnose: (input) => {
    if (input.at === undefined) return [];
    const findWarnings = indexWarnings(input.manifests);
    const pools = addressPools(input.manifests);
    return services(input.manifests)
      .filter(({ type, addresses }) => type === "LoadBalancer" && addresses.length === 0)
      .map(({ manifest }) => {
        const { namespace, name } = manifest;
        const refusals = findWarnings(manifest).flatMap(({ reason, message }) =>
          reason === "AllocationFailed" ? message : [],
        );
        return {
          severity: "critical" as const,
          object: `Service ${namespace}/${name}`,
          message: `it has no address: ${refusals[0] ?? (pools.length === 0 ? "there is no IPAddressPool" : "MetalLB gives no reason")}`,
          evidence: [
            ...refusals.slice(0, 1).map((message) => `event AllocationFailed: ${message}`),
            ...pools.map(({ object, text }) => `${object}: ${text}`),
          ],
          fix: "ask for an address that a pool has, or make the pool larger: loadBalancer.pool in castle.yaml",
          command: editCommand(input, manifest),
        };
      });
  },
};
