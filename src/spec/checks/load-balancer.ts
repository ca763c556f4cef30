import { formatAddress, isInRange, parseAddress } from "../address.ts";
import type { Draft } from "../draft.ts";
import { outline } from "../outline.ts";

const PROVIDER = ["loadBalancer", "provider"];
const ADDRESS = ["ingress", "address"];
const CLASS = ["ingress", "service", "loadBalancerClass"];
const POLICY = ["ingress", "service", "externalTrafficPolicy"];
const USE_EXTERNAL = "for a load balancer that you install yourself, set loadBalancer.provider: external";

/** A load balancer that castle installs has to be able to serve the ingress. */
export function checkLoadBalancer(draft: Draft): void {
  const provider = draft.text(PROVIDER, "metallb");
  const { pool, gateway } = outline(draft);
  const address = parseAddress(draft.text(ADDRESS));
  // A node's address is allowed: some load balancers assign those.
  if (address !== undefined && address === gateway) {
    draft.problem(ADDRESS, {
      message: `ingress.address is ${formatAddress(address)}, the address of the gateway`,
      hint: "use a free address",
    });
    return;
  }
  if (provider === undefined || provider === "external" || pool === undefined) return;
  if (address !== undefined && !isInRange(pool, address)) {
    draft.problem(ADDRESS, {
      message: `ingress.address is ${formatAddress(address)}, which is not in loadBalancer.pool`,
      hint: `use ${formatAddress(pool.first)} to ${formatAddress(pool.last)}; ${USE_EXTERNAL}`,
    });
  }
  if (draft.text(CLASS) !== undefined) {
    const message = `ingress.service.loadBalancerClass selects a load balancer other than ${provider}`;
    draft.problem(CLASS, { message, hint: USE_EXTERNAL });
  }
  if (provider === "cilium") checkCilium(draft);
}

function checkCilium(draft: Draft): void {
  const cni = draft.text(["network", "cni"], "flannel");
  if (cni !== undefined && cni !== "cilium") {
    draft.problem(PROVIDER, {
      message: "loadBalancer.provider is cilium, which needs network.cni: cilium",
      hint: USE_EXTERNAL,
    });
  }
  if (draft.text(POLICY) === "Local") {
    draft.problem(POLICY, {
      message:
        "ingress.service.externalTrafficPolicy is Local, but Cilium may announce the address from a node without Traefik",
      hint: "use Cluster, or loadBalancer.provider: metallb",
    });
  }
}
