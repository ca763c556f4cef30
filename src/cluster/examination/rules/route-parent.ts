import type { DoctorInput, Rule, FindingBody } from "../rule.ts";
import { backendsOf } from "../../../manifests/read/objects/backends.ts";
import {
  type GatewayObject,
  type GatewayRoute,
  type ParentReference,
  gatewayRoutes,
  gateways,
  hostsOverlap,
  isGranted,
} from "../../../manifests/read/objects/gateways.ts";
import { objectName } from "../../../manifests/read/objects/manifest.ts";
import { isVariable } from "../../../manifests/read/objects/variables.ts";
import { editCommand } from "../../../manifests/read/remedy.ts";
import { findUnseenObjects } from "../unseen.ts";

/** Requests to such a route return 404 or 500. */
export const routeParent: Rule = {
  id: "route-parent",
  title: "A Gateway API route is not accepted by its Gateway or is not allowed to use its backend",
  requiredKinds: ["HTTPRoute", "Gateway", "ReferenceGrant"],
  diagnose: (input) => {
    const known = gateways([...input.manifests, ...(input.elsewhere ?? [])]);
    return gatewayRoutes(input.manifests).flatMap((route) => [
      ...route.parents.flatMap((parent) => diagnoseParent(input, route, parent, known)),
      ...diagnoseMissingGrants(input, route),
    ]);
  },
};

type ParentFinding = Pick<FindingBody, "severity" | "message" | "evidence" | "fix">;

function diagnoseParent(
  input: DoctorInput,
  route: GatewayRoute,
  parent: ParentReference,
  known: readonly GatewayObject[],
): FindingBody[] {
  if (isVariable(`${parent.namespace}/${parent.name}`)) return [];
  const named = known.filter(
    ({ manifest }) => manifest.name === parent.name && manifest.namespace === parent.namespace,
  );
  const findings = named.map((gateway) => explainRefusal(route, parent, gateway));
  const finding = named.length === 0 ? missingGatewayFinding(input, route, parent, known) : findings[0];
  // Gateways with the same name belong to different clusters, so one match is enough.
  if (finding === undefined || findings.includes(undefined)) return [];
  return [{ ...finding, object: objectName(route.manifest), command: editCommand(input, route.manifest) }];
}

function missingGatewayFinding(
  input: DoctorInput,
  { manifest }: GatewayRoute,
  { name, namespace }: ParentReference,
  known: readonly GatewayObject[],
): ParentFinding | undefined {
  const namesake = known.find((one) => one.manifest.name === name);
  const evidence = [
    `${manifest.origin}: parentRefs: Gateway ${namespace}/${name}`,
    ...(namesake === undefined ? [] : [`${namesake.manifest.origin}: ${objectName(namesake.manifest)}`]),
  ];
  const fix =
    namesake === undefined
      ? "refer to an existing Gateway"
      : `add namespace: ${namesake.manifest.namespace} to that parentRef`;
  const message = `it refers to Gateway ${namespace}/${name}, which`;
  if (input.at !== undefined)
    return { severity: "critical", message: `${message} does not exist`, evidence, fix };
  // A chart may create the Gateway.
  if (namesake === undefined || findUnseenObjects(input, namespace).length > 0) return undefined;
  return { severity: "warning", message: `${message} is not in these files`, evidence, fix };
}

/** Why no listener accepts the route; undefined if one might. */
function explainRefusal(
  { manifest, hostnames }: GatewayRoute,
  { sectionName, port }: ParentReference,
  { manifest: gateway, listeners }: GatewayObject,
): ParentFinding | undefined {
  const evidence = [
    `${manifest.origin}: parentRefs: Gateway ${gateway.namespace}/${gateway.name}`,
    `${gateway.origin}: listeners ${listeners.map(({ name }) => name).join(", ")}`,
  ];
  const candidates = listeners.filter(
    (one) => (sectionName ?? one.name) === one.name && (port ?? one.port) === one.port,
  );
  // Listeners may be defined in separate ListenerSets.
  if (listeners.length === 0 || isVariable(listeners.map(({ name }) => name).join())) return undefined;
  if (candidates.length === 0) {
    const wanted = sectionName === undefined ? `on port ${port}` : sectionName;
    return {
      severity: "critical",
      message: `it refers to listener ${wanted} of ${objectName(gateway)}, which has only ${listeners.map(({ name }) => name).join(", ")}`,
      evidence,
      fix: "set sectionName to one of them, or omit it",
    };
  }
  const open = candidates.filter(
    ({ allowedRoutes }) =>
      gateway.namespace === manifest.namespace ||
      !["Same", "None"].includes(allowedRoutes?.namespaces?.from ?? "Same"),
  );
  if (open.length === 0) {
    return {
      severity: "critical",
      message: `${objectName(gateway)} accepts routes only from its own namespace`,
      evidence,
      fix: "set allowedRoutes: {namespaces: {from: All}} on the listener",
    };
  }
  const hosts = open.map(({ hostname }) => hostname ?? "");
  if (hostnames.length === 0 || hosts.includes("") || isVariable([...hosts, ...hostnames].join(" ")))
    return undefined;
  if (hostnames.some((one) => hosts.some((other) => hostsOverlap(one, other)))) return undefined;
  return {
    severity: "critical",
    message: `${objectName(gateway)} does not listen for ${hostnames.join(", ")}: its hosts are ${hosts.join(", ")}`,
    evidence,
    fix: "make the hostnames of the listener and the route match",
  };
}

/** A backend in another namespace requires a ReferenceGrant there. */
function diagnoseMissingGrants(input: DoctorInput, { manifest }: GatewayRoute): FindingBody[] {
  const { namespace } = manifest;
  const known = [...input.manifests, ...(input.elsewhere ?? [])];
  const targets = new Map(
    backendsOf(manifest).map((one) => [`${one.namespace}/${one.service}`, one] as const),
  );
  return [...targets].flatMap(([name, { service, namespace: other }]): FindingBody | [] => {
    if (other === namespace || isVariable(`${namespace}/${name}`)) return [];
    if (isGranted(known, manifest, { namespace: other, name: service })) return [];
    if (findUnseenObjects(input, other).length > 0) return [];
    return {
      severity: input.at === undefined ? "warning" : "critical",
      object: objectName(manifest),
      message: `it routes to Service ${name}, but no ReferenceGrant in namespace ${other} allows that`,
      evidence: [`${manifest.origin}: backendRefs: Service ${name}`],
      fix: `add a ReferenceGrant in namespace ${other} from ${manifest.kind} in namespace ${namespace} to Service ${service}`,
      command: editCommand(input, manifest),
    };
  });
}
