import type { DoctorInput, Rule, FindingBody } from "../rule.ts";
import { mayBePartial } from "../../../manifests/read/objects/partial-objects.ts";
import { type Hop, isStillOpening, traceHops } from "../open-ports.ts";
import {
  type PodTemplate,
  listDeclaredPorts,
  podTemplates,
  type DeclaredPort,
} from "../../../manifests/read/objects/pods.ts";
import { type ServiceObject, podsOf, services } from "../../../manifests/read/objects/services.ts";
import { editCommand, addGitHint, patchCommand } from "../../../manifests/read/remedy.ts";
import { objectName } from "../../../manifests/read/objects/manifest.ts";

type ServicePort = ServiceObject["ports"][number];

export const serviceTargetPort: Rule = {
  id: "service-target-port",
  title: "A Service targets a port that its pods do not listen on",
  requiredKinds: ["Service", "Deployment", "DaemonSet", "StatefulSet", "EndpointSlice"],
  diagnose: (input) => {
    const templates = podTemplates(input.manifests);
    return services(input.manifests).flatMap((service) =>
      service.ports
        // Only TCP has listening sockets.
        .flatMap(
          (port) =>
            (port.protocol === "TCP" ? traceConnection(input, service, port) : undefined) ??
            checkDeclaredPorts(input, service, port, templates),
        ),
    );
  },
};

/**
 * Traces a connection to the socket in the pod.
 * @returns undefined if there is no cluster, no pod is ready, or no node responded
 */
function traceConnection(
  input: DoctorInput,
  service: ServiceObject,
  port: ServicePort,
): FindingBody[] | undefined {
  const { examination, manifests } = input;
  if (examination === undefined) return undefined;
  const hopList = traceHops(examination, manifests, service, port).flatMap(({ open, ...hop }) =>
    open === undefined ? [] : [{ ...hop, open }],
  );
  if (hopList.length === 0) return undefined;
  const closed = hopList.filter(
    ({ endpoint, target, open }) =>
      target === undefined || !(open.includes(target) || isStillOpening(input, endpoint.pod, target)),
  );
  const [first] = closed;
  if (first === undefined) return [];
  const { endpoint, open, target } = first;
  const wanted = port.targetPort ?? port.port;
  const better = open.length === 1 ? open[0] : undefined;
  return [
    {
      severity: "critical",
      object: objectName(service.manifest),
      message:
        target === undefined
          ? `port ${port.port} goes to target port ${wanted}, which Pod ${endpoint.pod} does not declare`
          : `port ${port.port} goes to target port ${target}, which has no listener in ${pods(closed.length, hopList.length)}`,
      evidence: [
        `${formatEntry(service, port)}${objectName(service.manifest)}: port ${port.port}, targetPort ${wanted}`,
        ...closed.flatMap(formatHop),
      ],
      fix: addGitHint(
        input,
        service.manifest,
        better === undefined
          ? `set targetPort to an open port: ${open.length === 0 ? "there is none yet" : open.join(", ")}`
          : `targetPort: ${better}`,
      ),
      command:
        better === undefined
          ? editCommand(input, service.manifest)
          : patchCommand(input, service.manifest, {
              type: "json",
              value: [
                {
                  op: "replace",
                  path: `/spec/ports/${service.ports.indexOf(port)}/targetPort`,
                  value: better,
                },
              ],
            }),
      symptoms: service.addresses.map((address) => `${address}:${port.port}`),
    },
  ];
}

function formatHop({ endpoint, target, open }: Hop & { readonly open: readonly number[] }): string[] {
  return [
    `→ ${endpoint.slice}: ${target === undefined ? "no port of that name" : `${endpoint.address}:${target}`}`,
    `→ Pod ${endpoint.pod} on ${endpoint.node ?? "no node"}: listens on ${open.length === 0 ? "nothing" : open.join(", ")}`,
  ];
}

function pods(closed: number, all: number): string {
  return all === 1 ? "its pod" : `${closed} of ${all} pods`;
}

function formatEntry({ addresses }: ServiceObject, { port }: ServicePort): string {
  return addresses.length === 0
    ? ""
    : `LoadBalancer ${addresses.map((one) => `${one}:${port}`).join(", ")} → `;
}

/**
 * Falls back to declared ports if the sockets are unknown. A named port must be declared, but a container can listen on
 * an undeclared number.
 */
function checkDeclaredPorts(
  input: DoctorInput,
  service: ServiceObject,
  { port, protocol, targetPort = port }: ServicePort,
  templates: readonly PodTemplate[],
): FindingBody[] {
  const pods = podsOf(service, templates);
  const has = (pod: PodTemplate) =>
    listDeclaredPorts(pod).some(
      (one) => one.protocol === protocol && (targetPort === one.containerPort || targetPort === one.name),
    );
  const isNamed = typeof targetPort === "string";
  if (isNamed && pods.some(has)) return [];
  if (input.at === undefined && pods.some(({ manifest }) => mayBePartial(manifest))) return [];
  const lacking = pods.filter((pod) => !has(pod) && (isNamed || listDeclaredPorts(pod).length > 0));
  const [first] = lacking;
  if (first === undefined) return [];
  const ports = [
    ...new Set(lacking.flatMap((pod) => listDeclaredPorts(pod).map((one) => one.name ?? one.containerPort))),
  ];
  const names = lacking.map(({ manifest: { kind, name } }) => `${kind} ${name}`).join(", ");
  return [
    {
      severity: isNamed ? "critical" : "warning",
      object: objectName(service.manifest),
      message: isNamed
        ? `port ${port} goes to target port ${targetPort}, but no container of ${names} has a port of that name`
        : `port ${port} goes to target port ${targetPort}, which ${names} does not declare`,
      evidence: [
        `${service.manifest.origin}: port ${port}, targetPort ${targetPort}`,
        ...lacking.map(
          (pod) =>
            `${pod.manifest.origin}: container ports ${listDeclaredPorts(pod).map(portText).join(", ") || "none"}`,
        ),
      ],
      fix: fixOf(ports, isNamed),
      command: editCommand(input, service.manifest),
    },
  ];
}

function fixOf(ports: readonly (string | number)[], isNamed: boolean): string {
  if (ports.length === 0) return "give the container's port that name, or use the port number";
  const change = `set targetPort of that port to ${ports.length === 1 ? ports[0] : `one of ${ports.join(", ")}`}`;
  return isNamed ? change : `${change}, unless the container listens there without declaring it`;
}

function portText({ name, containerPort }: DeclaredPort): string {
  return typeof name === "string" ? `${name} ${containerPort}` : `${containerPort}`;
}
