import type { Castle } from "../../spec/castle.ts";
import { PROVIDER_LABEL } from "../../formats/kubernetes-keys.ts";
import { plain, secure, servicePort } from "./entry-points.ts";
import { selector } from "./labels.ts";
import type { Manifest } from "./manifest.ts";
import { ingressAddress } from "./pool.ts";

const ADDRESS_ANNOTATIONS = { metallb: "metallb.io/loadBalancerIPs", cilium: "lbipam.cilium.io/ips" };

/**
 * With MetalLB the traffic policy is Local: only a node that runs Traefik announces the address, so the loss of another
 * node loses no request on this hop, and the access log shows the visitor's address. Cilium's L2 announcements and
 * kube-vip's defaults choose a node regardless of its pods, so they need Cluster.
 */
export function renderIngressService(castle: Castle, metadata: Manifest["metadata"]): Manifest {
  const provider = castle.loadBalancer?.provider ?? "metallb";
  const address = ingressAddress(castle);
  const { annotations: own, labels, ...settings } = castle.ingress?.service ?? {};
  const annotations = {
    ...(provider === "external" || address === undefined ? {} : { [ADDRESS_ANNOTATIONS[provider]]: address }),
    ...own,
  };
  // loadBalancerIP is deprecated, but it is the only method that all load balancers support. MetalLB rejects it
  // together with its own annotation.
  const needsField =
    address !== undefined && !Object.keys(annotations).some((key) => /\/(?:loadbalancer)?ips$/i.test(key));
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: {
      ...metadata,
      labels: {
        ...labels,
        ...metadata.labels,
        ...(provider === "metallb" ? {} : { [PROVIDER_LABEL]: provider }),
      },
      ...(Object.keys(annotations).length === 0 ? {} : { annotations }),
    },
    spec: {
      // A load balancer outside the cluster sends to node ports.
      allocateLoadBalancerNodePorts: provider === "external",
      externalTrafficPolicy: provider === "metallb" ? "Local" : "Cluster",
      ...(needsField ? { loadBalancerIP: address } : {}),
      ...settings,
      ports: [plain, secure].map(servicePort),
      selector: selector(metadata.name, metadata.name),
      type: "LoadBalancer",
    },
  };
}
