import { findWaitCause } from "../../../clients/kubernetes/container-state.ts";
import { Certificates } from "../../../clients/kubernetes/model/cert-manager.ts";
import { SETTLE_MS, measureAge } from "../age.ts";
import type { FindingBody, Rule, DoctorInput } from "../rule.ts";
import { selectObjects } from "../../../manifests/read/objects/live-objects.ts";
import { type LivePod, listLivePods } from "../../../manifests/read/objects/live-pods.ts";
import { objectName } from "../../../manifests/read/objects/manifest.ts";
import { type Reference, listReferences } from "../../../manifests/read/objects/pod-references.ts";
import { editCommand } from "../../../manifests/read/remedy.ts";

export const missingConfig: Rule = {
  id: "missing-config",
  title: "A pod needs a Secret, a ConfigMap or a key that does not exist",
  requiredKinds: ["Pod"],
  diagnose: (input) =>
    listBlockedPods(input).flatMap((pod) =>
      listReferences(pod.manifest)
        .filter(({ optional }) => !optional)
        .flatMap((reference) => diagnoseReference(input, pod, reference)),
    ),
};

/** The pods that may be waiting for a Secret or ConfigMap. */
export function listBlockedPods(input: Pick<DoctorInput, "at" | "manifests">): readonly LivePod[] {
  return listLivePods(input.manifests).filter(({ created, containers }) => {
    if (containers.length === 0 || measureAge(input, created) < SETTLE_MS) return false;
    return (
      containers.some(({ state }) => state.waiting?.reason === "CreateContainerConfigError") ||
      containers.every((container) => findWaitCause(container) === "creating")
    );
  });
}

function diagnoseReference(input: DoctorInput, pod: LivePod, reference: Reference): readonly FindingBody[] {
  const { kind, namespace, name, use } = reference;
  const target = objectName(reference);
  const keys = input.details?.keys.get(target) ?? inferKeys(pod, reference);
  const describe = (message: string, fix: string): FindingBody => ({
    severity: "critical",
    object: objectName(pod.workload),
    cause: message,
    message,
    evidence: [`${objectName(pod.manifest)} needs it for ${use}`],
    fix,
    command: editCommand(input, pod.workload),
  });
  if (keys !== "absent") {
    return reference.keys
      .filter((key) => !keys.includes(key))
      .map((key) =>
        describe(
          `${target} has no key ${key}`,
          `add the key to the ${kind}, or correct the reference in ${use}`,
        ),
      );
  }
  const certificates = selectObjects(input.manifests, Certificates).filter(
    ({ manifest, spec }) => kind === "Secret" && manifest.namespace === namespace && spec.secretName === name,
  );
  return [
    {
      ...describe(
        `${target} does not exist`,
        `create the ${kind} in namespace ${namespace}, or correct the reference in ${use}`,
      ),
      explainedBy: certificates.map(({ manifest }) => `certificate-stuck ${objectName(manifest)}`),
      isOnlySymptom: certificates.length > 0,
    },
  ];
}

/** Falls back to the kubelet's messages if the object cannot be read. They report one error at a time and may be stale. */
function inferKeys({ containers, warnings }: LivePod, reference: Reference): readonly string[] | "absent" {
  const messages = [
    ...containers.flatMap(({ state }) => state.waiting?.message ?? []),
    ...warnings.flatMap(({ reason, message }) => (reason === "FailedMount" ? message : [])),
  ];
  const says = (words: string) => messages.some((message) => message.endsWith(words));
  if (says(`${reference.kind.toLowerCase()} "${reference.name}" not found`)) return "absent";
  return reference.keys.filter(
    (key) => !says(`key ${key} in ${objectName(reference)}`) && !says(`key: ${key}`),
  );
}
