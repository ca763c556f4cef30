import { isReady } from "../../../clients/kubernetes/model/meta.ts";
import { Pods } from "../../../clients/kubernetes/model/pod.ts";
import type { DoctorInput, Rule, FindingBody } from "../rule.ts";
import { addressPools, isAdvertised } from "../../../manifests/read/objects/address-pools.ts";
import { endpointsOf } from "../../../manifests/read/objects/endpoints.ts";
import { selectObjects } from "../../../manifests/read/objects/live-objects.ts";
import { podTemplates } from "../../../manifests/read/objects/pods.ts";
import { type ServiceObject, podsOf, services } from "../../../manifests/read/objects/services.ts";
import { findHolders } from "../address-holders.ts";
import { IGNORES_EXCLUSION, METALLB_NAMESPACE } from "../../../manifests/platform/metallb-workloads.ts";
import { kubectlCommand } from "../../../manifests/read/remedy.ts";
import { objectName } from "../../../manifests/read/objects/manifest.ts";
import { poolContains } from "./pool-clash.ts";

const EXCLUDED = "node.kubernetes.io/exclude-from-external-load-balancers";

export const loadBalancerUnreachable: Rule = {
  id: "load-balancer-silent",
  title: "No node responds to ARP for a load balancer address",
  requiredKinds: ["Service", "EndpointSlice", "Node", "Pod", "IPAddressPool", "L2Advertisement"],
  byArp: true,
  diagnose: (input) =>
    services(input.manifests).flatMap((service) =>
      service.addresses.flatMap((address): FindingBody[] => {
        const noResponse = findNoResponse(input, address);
        const cause = noResponse === undefined ? undefined : findCause(input, service, address, noResponse);
        if (cause === undefined) return [];
        const { manifest, ports } = service;
        const symptoms = [objectName(manifest), ...ports.map(({ port }) => `${address}:${port}`), address];
        return [{ severity: "critical", symptoms, ...cause }];
      }),
    ),
};

interface NoResponse {
  /** True if ARP confirmed that the address is unused. A failed connection alone can have other causes. */
  readonly proved: boolean;
  readonly evidence: readonly string[];
}

function findNoResponse(input: DoctorInput, address: string): NoResponse | undefined {
  const holders = findHolders(input, address);
  // An external load balancer may route its addresses, so only a connection attempt is conclusive.
  const mayBeRouted = holders?.length === 0 && readProvider(input) === "external";
  if (holders !== undefined && !mayBeRouted) {
    return holders.length === 0
      ? { proved: true, evidence: [`ARP: who has ${address}? no reply`] }
      : undefined;
  }
  const lan = input.examination?.lan;
  if (lan === undefined || lan.unreachable !== undefined) return undefined;
  const exposed = lan.exposedPorts.filter((port) => port.address === address);
  if (exposed.length === 0 || exposed.some(({ refused }) => refused === undefined)) return undefined;
  return { proved: false, evidence: exposed.map(({ port, refused }) => `${address}:${port}: ${refused}`) };
}

/** Returns undefined for MetalLB. */
function readProvider({ examination }: DoctorInput) {
  return examination?.castle.loadBalancer?.provider;
}

const ADVICE = {
  cilium: {
    fix: "check that a node holds the Service's cilium-l2announce lease",
    args: "-n kube-system get leases",
  },
  external: {
    fix: "check that your load balancer announces the address, and that this machine has a route to it",
    args: "get events -A --field-selector involvedObject.kind=Service",
  },
};

type Cause = Omit<FindingBody, "severity">;

/** Finds the first problem between the pool and the node that should announce the address. */
function findCause(
  input: DoctorInput,
  service: ServiceObject,
  address: string,
  { proved, evidence }: NoResponse,
): Cause | undefined {
  const { manifest, externalTrafficPolicy } = service;
  const name = objectName(manifest);
  const observations = [`${name}: ${address}, externalTrafficPolicy ${externalTrafficPolicy}`, ...evidence];
  const pool = addressPools(input.manifests).find((one) => poolContains(one, address));
  const provider = readProvider(input);
  if (provider === undefined && pool !== undefined && !isAdvertised(pool, input.manifests)) {
    return {
      object: name,
      message: `no node announces ${address}: no L2Advertisement lists ${pool.object}`,
      evidence: [
        ...observations,
        `${pool.object}: ${pool.text}`,
        `no L2Advertisement in ${pool.manifest.namespace} lists ${pool.manifest.name}`,
      ],
      fix: `add an L2Advertisement with ipAddressPools: [${pool.manifest.name}]`,
      command: kubectlCommand(input, `-n ${pool.manifest.namespace} get l2advertisements -o yaml`),
    };
  }
  const ready = endpointsOf(service, input.manifests).filter((endpoint) => endpoint.ready);
  if (ready.length === 0) {
    return {
      object: name,
      message: `no node announces ${address}: none of its pods is ready${provider === undefined ? ", and MetalLB requires a ready pod" : ""}`,
      evidence: [...observations, "its EndpointSlices list no ready pod"],
      explainedBy: podsOf(service, podTemplates(input.manifests)).map((pods) => objectName(pods.manifest)),
      fix: "check why its pods are not ready",
      command: kubectlCommand(input, `-n ${manifest.namespace} get pods -o wide`),
    };
  }
  if (provider !== undefined) {
    if (provider === "cilium" && !proved) return undefined;
    const { fix, args } = ADVICE[provider];
    const message = `${address} does not respond, although the Service has ready pods`;
    return { object: name, message, evidence: observations, fix, command: kubectlCommand(input, args) };
  }
  const allNodes = input.manifests.filter(({ kind }) => kind === "Node");
  const endpointNodes = new Set(
    externalTrafficPolicy === "Local"
      ? ready.flatMap(({ node }) => node ?? [])
      : allNodes.map((one) => one.name),
  );
  const nodes = allNodes.filter((one) => endpointNodes.has(one.name));
  const pods = selectObjects(input.manifests, Pods).filter(
    (pod) => pod.manifest.namespace === METALLB_NAMESPACE,
  );
  // MetalLB is configured to ignore the label if control planes run workloads.
  const isIgnored = pods.some(({ spec }) =>
    spec.containers.some(({ args }) => args.includes(IGNORES_EXCLUSION)),
  );
  const excluded = nodes.filter(({ labels }) => labels[EXCLUDED] !== undefined && !isIgnored);
  if (nodes.length > 0 && excluded.length === nodes.length) {
    const names = excluded.map((node) => node.name);
    return {
      object: `Node ${names.join(", ")}`,
      message: `no node announces ${address} of ${name}: every eligible node is excluded from external load balancers`,
      evidence: [...observations, ...names.map((node) => `Node ${node}: label ${EXCLUDED}`)],
      fix: "remove the label from a node that should announce the address",
      command: kubectlCommand(input, `label node ${names[0] ?? ""} ${EXCLUDED}-`),
    };
  }
  const speakers = pods
    .filter((pod) => isReady(pod) && endpointNodes.has(pod.spec.nodeName ?? ""))
    .map(({ metadata }) => metadata.name)
    .filter((pod) => pod.includes("speaker"));
  if (speakers.length > 0 && !proved) return undefined;
  return {
    object: name,
    message:
      speakers.length === 0
        ? `no node announces ${address}: no MetalLB speaker is ready on ${[...endpointNodes].join(", ")}`
        : `no node announces ${address}, although the MetalLB speakers are running`,
    evidence: [
      ...observations,
      speakers.length === 0 ? "no speaker is ready" : `speakers: ${speakers.join(", ")}`,
    ],
    fix: "check the logs of the MetalLB speakers",
    command: kubectlCommand(input, "-n metallb-system logs -l app.kubernetes.io/name=speaker --tail=50"),
  };
}
