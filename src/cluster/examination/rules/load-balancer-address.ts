import type { Rule } from "../rule.ts";
import { addressPools } from "../../../manifests/read/objects/address-pools.ts";
import { indexWarnings } from "../../../manifests/read/objects/events.ts";
import { services } from "../../../manifests/read/objects/services.ts";
import { editCommand } from "../../../manifests/read/remedy.ts";

/** MetalLB reports the cause only in an event, which is easy to miss. */
export const loadBalancerAddress: Rule = {
  id: "load-balancer-address",
  title: "A Service gets no address",
  requiredKinds: ["Service", "Event", "IPAddressPool"],
  diagnose: (input) => {
    if (input.at === undefined) return [];
    const findWarnings = indexWarnings(input.manifests);
    const provider = input.examination?.castle.loadBalancer?.provider;
    const pools = addressPools(input.manifests);
    const ofMetallb = pools.length === 0 ? "there is no IPAddressPool" : "MetalLB gives no reason";
    const cause =
      provider === undefined
        ? ofMetallb
        : `${provider === "cilium" ? "Cilium" : "your load balancer"} has assigned none`;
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
          message: `it has no address: ${refusals[0] ?? cause}`,
          evidence: [
            ...refusals.slice(0, 1).map((message) => `event AllocationFailed: ${message}`),
            ...pools.map(({ object, text }) => `${object}: ${text}`),
          ],
          fix:
            provider === "external"
              ? "check that your load balancer is running and covers the Service's address, labels and class"
              : "request an address from a pool, or extend loadBalancer.pool in castle.yaml",
          command: editCommand(input, manifest),
        };
      });
  },
};
