import { hasLabels } from "../../clients/kubernetes/model/meta.ts";
import { Pods } from "../../clients/kubernetes/model/pod.ts";
import { measureAge } from "./age.ts";
import type { DoctorInput } from "./rule.ts";
import type { Examination } from "./examination.ts";
import { endpointsOf, type Endpoint } from "../../manifests/read/objects/endpoints.ts";
import { parseObject, selectObjects } from "../../manifests/read/objects/live-objects.ts";
import { type PodTemplate, declaresPort } from "../../manifests/read/objects/pods.ts";
import type { ServiceObject } from "../../manifests/read/objects/services.ts";

/** A pod, and where it runs. */
export interface PodLocation {
  /** NAMESPACE/NAME */
  readonly pod: string;
  readonly node: string | undefined;
  /** The pod IP, or the node IP with hostNetwork. */
  readonly address: string;
}

/**
 * The pod's reachable TCP ports, sorted, if known. They come from the kernel's socket table, because a declared port is
 * not necessarily open.
 */
export function listOpenPorts(
  { nodes }: Examination,
  { pod, node: name, address }: PodLocation,
): readonly number[] | undefined {
  const host = nodes.find(({ node }) => node.name === name);
  if (host === undefined || host.unreachable !== undefined || host.sockets === undefined) return undefined;
  const onHost = address === host.node.address;
  const sockets = host.sockets.filter((socket) => socket.pod === (onHost ? undefined : pod));
  // If a node reports no pod sockets at all, treat them as unknown instead of closed.
  if (!onHost && sockets.length === 0 && host.sockets.every((socket) => socket.pod === undefined))
    return undefined;
  const open = sockets.filter((socket) => !/^(127\.|::1$)/.test(socket.address)).map(({ port }) => port);
  return [...new Set(open)].sort((one, other) => one - other);
}

/** A ready pod behind a port of a Service. */
export interface Hop {
  readonly endpoint: Endpoint;
  /** The target port; undefined if the EndpointSlice does not have it. */
  readonly target: number | undefined;
  /** As `listOpenPorts` returns them. */
  readonly open: readonly number[] | undefined;
}

/**
 * Lists the ready pods behind a Service port. A named target port selects only the pods that declare it. If none does,
 * all pods are returned without a target.
 */
export function traceHops(
  examination: Examination,
  manifests: DoctorInput["manifests"],
  service: ServiceObject,
  port: ServiceObject["ports"][number] | undefined,
): readonly Hop[] {
  const hops = endpointsOf(service, manifests)
    .filter(({ ready }) => ready)
    .map((endpoint) => ({
      endpoint,
      target: endpoint.ports.get(port?.name ?? ""),
      open: listOpenPorts(examination, endpoint),
    }));
  const selected = hops.filter(({ target }) => target !== undefined);
  return typeof port?.targetPort === "string" && selected.length > 0 ? selected : hops;
}

/** How long a pod may take to open a port. The kubelet needs up to 90 s to deliver a new Secret. */
const OPENING_MS = 120_000;

/** Whether a pod declares the port and has only just started. */
export function isStillOpening(
  input: Pick<DoctorInput, "at" | "manifests">,
  pod: string,
  port: number,
): boolean {
  const manifest = input.manifests.find(
    ({ kind, namespace, name }) => kind === "Pod" && `${namespace}/${name}` === pod,
  );
  const age = measureAge(input, parseObject(manifest, Pods)?.status.startTime);
  return manifest !== undefined && age < OPENING_MS && declaresPort(manifest, port);
}

/** Whether a pod created from this template is known to listen on the port. */
export function isPortOpenInPods(input: DoctorInput, template: PodTemplate, port: number): boolean {
  const { examination, manifests } = input;
  if (examination === undefined) return false;
  const peers = manifests.filter(
    ({ namespace, labels }) =>
      namespace === template.manifest.namespace && hasLabels(labels, template.labels),
  );
  return selectObjects(peers, Pods).some(({ manifest, spec, status }) => {
    const location = {
      pod: `${manifest.namespace}/${manifest.name}`,
      node: spec.nodeName,
      address: status.podIP,
    };
    return listOpenPorts(examination, location)?.includes(port) === true;
  });
}
