import type { DoctorInput, Rule, FindingBody } from "../rule.ts";
import { type Backend, backendsOf, isGatewayRoute } from "../../../manifests/read/objects/backends.ts";
import { selectMap, selectString } from "../../../manifests/read/objects/fields.ts";
import { fluxObjects } from "../../../manifests/read/objects/flux-objects.ts";
import { type Manifest, objectName } from "../../../manifests/read/objects/manifest.ts";
import { mayBePartial } from "../../../manifests/read/objects/partial-objects.ts";
import { type ServiceObject, services } from "../../../manifests/read/objects/services.ts";
import { isVariable } from "../../../manifests/read/objects/variables.ts";
import { editCommand } from "../../../manifests/read/remedy.ts";
import { findUnseenObjects, unseenObjects } from "../unseen.ts";

/** An Ingress, an IngressRoute or a Gateway API route whose backend Service or port does not exist. */
export const ingressPort: Rule = {
  id: "ingress-port",
  title: "An Ingress or route refers to a Service or port that does not exist",
  requiredKinds: ["Ingress", "IngressRoute", "HTTPRoute", "Service"],
  diagnose: (input) => {
    const known = services(input.manifests);
    return input.manifests.flatMap((manifest) =>
      uniqueBackends(backendsOf(manifest)).flatMap((backend) => {
        if (isVariable(`${backend.namespace}/${backend.service}:${backend.port}`)) return [];
        const service = known.find(({ manifest: one }) => isNamed(one, backend));
        const found =
          service === undefined
            ? missingServiceFinding(input, manifest, backend)
            : wrongPortFinding(input, manifest, backend, service);
        return found.map((one) => ({ ...one, command: editCommand(input, manifest) }));
      }),
    );
  },
};

/** Several paths to one backend produce one finding. */
function uniqueBackends(backends: readonly Backend[]): readonly Backend[] {
  return [...new Map(backends.map((one) => [`${one.namespace}/${one.service}:${one.port}`, one])).values()];
}

function isNamed({ namespace, name }: Manifest, backend: Backend): boolean {
  return name === backend.service && namespace === backend.namespace;
}

/** In files, the Services that charts create are not visible. */
function missingServiceFinding(input: DoctorInput, manifest: Manifest, backend: Backend): FindingBody[] {
  const { service, namespace } = backend;
  const found = { object: objectName(manifest), evidence: [evidenceOf(manifest, backend)] };
  if (input.at !== undefined) {
    // A chart that is not installed yet may create the Service.
    const releases = fluxObjects(input.manifests, "HelmRelease").filter(
      (release) =>
        release.revision === undefined &&
        findUnseenObjects({ manifests: [release.manifest] }, namespace).length > 0,
    );
    return [
      {
        ...found,
        explainedBy: releases.map(({ object }) => object),
        isOnlySymptom: releases.some(({ verdict }) => verdict.kind === "waiting"),
        severity: "critical",
        message: `backend Service ${namespace}/${service} does not exist`,
        fix: `use a Service in namespace ${namespace}`,
      },
    ];
  }
  if (findUnseenObjects(input, namespace).length > 0) return [];
  if (input.elsewhere?.some((one) => one.kind === "Service" && isNamed(one, backend)) === true) return [];
  return [
    {
      ...found,
      severity: "warning",
      message: `backend Service ${namespace}/${service} is not defined in these files`,
      fix: `use a Service in namespace ${namespace}; ignore this if a Helm chart or an operator creates it`,
    },
  ];
}

function evidenceOf({ origin }: Manifest, { service, namespace, port }: Backend): string {
  return `${origin}: Service ${namespace}/${service}${port === undefined ? "" : `, port ${port}`}`;
}

function wrongPortFinding(
  input: DoctorInput,
  manifest: Manifest,
  backend: Backend,
  service: ServiceObject,
): FindingBody[] {
  const { service: name, namespace, port } = backend;
  // An ExternalName Service accepts any port, listed or not.
  if (port === undefined || service.type === "ExternalName" || service.hasUnreadablePorts) return [];
  if (input.at === undefined && mayBePartial(service.manifest)) return [];
  const fits = ({ port: number, name: text }: ServiceObject["ports"][number]) =>
    number === port || (!isGatewayRoute(manifest) && (text === port || `${number}` === port));
  // With use-annotation, the AWS controller reads the backend from an annotation.
  if (service.ports.some(fits) || port === "use-annotation") return [];
  const has = service.ports.map((one) =>
    one.name === undefined ? `${one.port}` : `${one.name} ${one.port}`,
  );
  const isTolerated =
    service.ports.some(({ targetPort }) => targetPort === port) && mayUseNginx(input, manifest);
  const note = isTolerated ? "; this works only because ingress-nginx also accepts the targetPort" : "";
  return [
    {
      severity: isTolerated ? "warning" : "critical",
      object: objectName(manifest),
      message: `backend Service ${namespace}/${name} has no port ${port} (ports: ${has.join(", ") || "none"})${note}`,
      evidence: [
        evidenceOf(manifest, backend),
        `${service.manifest.origin}: ports ${has.join(", ") || "none"}`,
      ],
      fix: fixOf(service),
    },
  ];
}

/** Decides by the IngressClass if it is defined, then by the class name, then by any sign of the controller. */
function mayUseNginx(input: DoctorInput, { kind, body }: Manifest): boolean {
  if (kind !== "Ingress") return false;
  const annotations = selectMap(body, "metadata.annotations");
  const name = selectString(body, "spec.ingressClassName") ?? annotations["kubernetes.io/ingress.class"];
  const objects = [...input.manifests, ...(input.elsewhere ?? [])];
  const controllers = objects
    .filter((one) => one.kind === "IngressClass" && (name === undefined || one.name === name))
    .map((one) => selectString(one.body, "spec.controller"));
  // ingress-nginx instances are named k8s.io/NAME by convention.
  if (controllers.length > 0) return controllers.some((one) => /^k8s\.io\/|ingress-nginx/.test(one ?? ""));
  if (typeof name === "string") {
    if (name.includes("nginx") || isVariable(name)) return true;
    if (/traefik|cilium|haproxy|contour|istio|kong/.test(name)) return false;
  }
  return [
    ...Object.keys(annotations),
    ...objects.map((one) => selectString(one.body, "spec.chart.spec.chart") ?? one.name),
    ...unseenObjects(input).map(({ source }) => source),
  ].some((text) => /ingress-nginx|nginx[-.]ingress/.test(text));
}

function fixOf({ ports }: ServiceObject): string {
  const numbers = ports.map(({ port }) => port);
  if (numbers.length === 0) return "add a port to the Service";
  return `use port ${numbers.length === 1 ? numbers[0] : `${numbers.slice(0, -1).join(", ")} or ${numbers.at(-1)}`}`;
}
