import type { DoctorInput, Disease, DiagnosisBody } from "../disease.ts";
import { type Backend, backendsOf, isGatewayRoute } from "../manifests/backends.ts";
import { fluxObjects } from "../manifests/flux-objects.ts";
import type { Manifest } from "../manifests/manifest.ts";
import { objectName } from "../manifests/manifest.ts";
import { type ServiceObject, services } from "../manifests/services.ts";
import { isVariable } from "../manifests/variables.ts";
import { editCommand } from "../remedy.ts";
import { findUnseenObjects } from "../unseen.ts";

/** An Ingress, an IngressRoute or a Gateway API route to a Service, or to a port of it, that is not there. */
export const ingressPort: Disease = {
  id: "ingress-port",
  title: "An Ingress or a route sends to a Service or a port that is not there",
  requiredKinds: ["Ingress", "IngressRoute", "HTTPRoute", "Service"],
  diagnose: (input) => {
    const known = services(input.manifests);
    return input.manifests.flatMap((manifest) =>
      uniqueBackends(backendsOf(manifest)).flatMap((backend) => {
        if (isVariable(`${backend.namespace}/${backend.service}:${backend.port}`)) return [];
        const service = known.find(({ manifest: one }) => isNamed(one, backend));
        const found =
          service === undefined
            ? missingServiceDiagnosis(input, manifest, backend)
            : wrongPortDiagnosis(manifest, backend, service);
        return found.map((one) => ({ ...one, command: editCommand(input, manifest) }));
      }),
    );
  },
};

/** Several paths to one backend are one fault. */
function uniqueBackends(backends: readonly Backend[]): readonly Backend[] {
  return [...new Map(backends.map((one) => [`${one.namespace}/${one.service}:${one.port}`, one])).values()];
}

function isNamed({ namespace, name }: Manifest, backend: Backend): boolean {
  return name === backend.service && namespace === backend.namespace;
}

/** A cluster has all its Services; a folder has those that no chart makes. */
function missingServiceDiagnosis(input: DoctorInput, manifest: Manifest, backend: Backend): DiagnosisBody[] {
  const { service, namespace } = backend;
  const found = { object: objectName(manifest), evidence: [evidenceOf(manifest, backend)] };
  if (input.at !== undefined) {
    // A chart that is not installed yet may bring the Service.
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
        message: `it sends to Service ${namespace}/${service}, which is not there`,
        fix: `name a Service of namespace ${namespace}`,
      },
    ];
  }
  if (findUnseenObjects(input, namespace).length > 0) return [];
  if (input.elsewhere?.some((one) => one.kind === "Service" && isNamed(one, backend)) === true) return [];
  return [
    {
      ...found,
      severity: "warning",
      message: `it sends to Service ${namespace}/${service}, which is not in what was read`,
      fix: `name a Service of namespace ${namespace}; one that a Helm chart or an operator makes is seen in the cluster only`,
    },
  ];
}

function evidenceOf({ origin }: Manifest, { service, namespace, port }: Backend): string {
  return `${origin}: Service ${namespace}/${service}${port === undefined ? "" : `, port ${port}`}`;
}

function wrongPortDiagnosis(manifest: Manifest, backend: Backend, service: ServiceObject): DiagnosisBody[] {
  const { service: name, namespace, port } = backend;
  // An ExternalName is reached on any port, whether it lists it or not.
  if (port === undefined || service.type === "ExternalName" || service.hasUnreadablePorts) return [];
  const fits = ({ port: number, name: text }: ServiceObject["ports"][number]) =>
    number === port || (!isGatewayRoute(manifest) && (text === port || `${number}` === port));
  // A way of AWS' controller to say "as the annotation has it".
  if (service.ports.some(fits) || port === "use-annotation") return [];
  const has = service.ports.map((one) =>
    one.name === undefined ? `${one.port}` : `${one.name} ${one.port}`,
  );
  return [
    {
      severity: "critical",
      object: objectName(manifest),
      message: `it sends to port ${port} of Service ${namespace}/${name}, which has ${has.join(", ") || "no port"}`,
      evidence: [
        evidenceOf(manifest, backend),
        `${service.manifest.origin}: ports ${has.join(", ") || "none"}`,
      ],
      fix: fixOf(service),
    },
  ];
}

function fixOf({ ports }: ServiceObject): string {
  const numbers = ports.map(({ port }) => port);
  if (numbers.length === 0) return "give the Service a port";
  return `send to port ${numbers.length === 1 ? numbers[0] : `${numbers.slice(0, -1).join(", ")} or ${numbers.at(-1)}`}`;
}
