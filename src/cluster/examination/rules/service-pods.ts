import type { DoctorInput, Rule, FindingBody } from "../rule.ts";
import { endpointsOf } from "../../../manifests/read/objects/endpoints.ts";
import { mayBePartial } from "../../../manifests/read/objects/partial-objects.ts";
import { type PodTemplate, podTemplates } from "../../../manifests/read/objects/pods.ts";
import { type ServiceObject, podsOf, services } from "../../../manifests/read/objects/services.ts";
import { isVariable } from "../../../manifests/read/objects/variables.ts";
import { editCommand } from "../../../manifests/read/remedy.ts";
import { objectName } from "../../../manifests/read/objects/manifest.ts";
import { findUnseenObjects } from "../unseen.ts";

export const servicePods: Rule = {
  id: "service-pods",
  title: "A Service selector matches no workload",
  requiredKinds: ["Service", "Deployment", "DaemonSet", "StatefulSet", "Pod", "EndpointSlice"],
  diagnose: (input) => {
    const templates = podTemplates(input.manifests);
    const elsewhere = podTemplates(input.elsewhere ?? []);
    return services(input.manifests).flatMap((service): FindingBody | [] => {
      const { manifest, selector, addresses, type } = service;
      if (type === "ExternalName" || Object.keys(selector).length === 0) return [];
      if (endpointsOf(service, input.manifests).length > 0) return [];
      if (podsOf(service, templates).length > 0 || podsOf(service, elsewhere).length > 0) return [];
      const nearMatch = findNearMatch(service, templates);
      // Objects outside the files may create the pods, so report only if a workload nearly matches.
      if (input.at === undefined && (nearMatch === undefined || !isProved(input, service, nearMatch)))
        return [];
      return {
        severity: "critical",
        object: objectName(manifest),
        message: "its selector matches no pod",
        evidence: [
          `${input.at === undefined ? `${manifest.origin}: ` : `${objectName(manifest)}: `}selector ${formatLabels(selector)}`,
          ...(nearMatch === undefined
            ? [`no workload in ${manifest.namespace} creates matching pods`]
            : [
                `${input.at === undefined ? `${nearMatch.manifest.origin}: ` : ""}${objectName(nearMatch.manifest)}: ${formatLabels(nearMatch.labels)}`,
              ]),
        ],
        fix: "make the Service's selector match the pod labels",
        command: editCommand(input, manifest),
        symptoms: addresses.flatMap((address) => service.ports.map(({ port }) => `${address}:${port}`)),
      };
    });
  },
};

/** The workload that best matches a selector, preferring the one with the Service's name. */
function findNearMatch({ manifest, selector }: ServiceObject, templates: readonly PodTemplate[]) {
  const fitting = ({ labels, manifest: { name } }: PodTemplate) =>
    Object.entries(selector).filter(([key, value]) => labels[key] === value).length +
    (name === manifest.name ? 0.5 : 0);
  return templates
    .filter((pod) => pod.manifest.namespace === manifest.namespace && fitting(pod) > 0)
    .toSorted((one, other) => fitting(other) - fitting(one))[0];
}

/** Whether the workload belongs to the Service, and nothing else could create matching pods. */
function isProved(
  input: DoctorInput,
  { manifest, selector }: ServiceObject,
  { manifest: nearMatch, labels }: PodTemplate,
) {
  const texts = [...Object.entries(selector), ...Object.entries(labels)].flat();
  return (
    nearMatch.name === manifest.name &&
    !mayBePartial(nearMatch) &&
    !isVariable(texts.join(" ")) &&
    findUnseenObjects(input, manifest.namespace).length === 0
  );
}

function formatLabels(labels: Readonly<Record<string, string>>): string {
  return Object.entries(labels)
    .map(([key, value]) => `${key}=${value}`)
    .join(", ");
}
