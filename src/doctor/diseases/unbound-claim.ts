import { z } from "zod";
import { findRefusal } from "../../kubernetes/unschedulable.ts";
import { SETTLE_MS, measureAge } from "../age.ts";
import type { DiagnosisBody, Disease, DoctorInput } from "../disease.ts";
import { type Warning, indexWarnings } from "../manifests/events.ts";
import { type LivePod, listLivePods } from "../manifests/live-pods.ts";
import { type Manifest, objectName } from "../manifests/manifest.ts";
import { listClaims } from "../manifests/pod-references.ts";
import { kubectlCommand } from "../remedy.ts";

/** How long a provisioner may take without reporting an event. */
const PROVISION_MS = 60_000;

const PendingClaim = z.object({
  metadata: z.object({
    creationTimestamp: z.coerce.date().optional(),
    deletionTimestamp: z.never().optional(),
    annotations: z.record(z.string(), z.string()).default({}),
  }),
  spec: z.object({ storageClassName: z.string().optional(), volumeName: z.string().optional() }),
  status: z.object({ phase: z.literal("Pending") }),
});
const StorageClass = z.object({ provisioner: z.string(), volumeBindingMode: z.string().optional() });

interface Claim extends z.infer<typeof PendingClaim> {
  readonly pods: readonly LivePod[];
  readonly warning: Warning | undefined;
}

interface Explanation {
  readonly why: string;
  readonly fix: string;
}

const NO_VOLUME: Explanation = {
  why: "no PersistentVolume matches it, and no provisioner creates one",
  fix: "create a PersistentVolume of its class, size and access mode, or use a StorageClass with a provisioner",
};

export const unboundClaim: Disease = {
  id: "unbound-claim",
  title: "A PersistentVolumeClaim gets no volume",
  requiredKinds: ["PersistentVolumeClaim", "StorageClass", "Pod"],
  diagnose: (input) => {
    if (input.at === undefined) return [];
    const classes = input.manifests.filter(({ kind }) => kind === "StorageClass");
    const findWarnings = indexWarnings(input.manifests);
    return input.manifests.flatMap((manifest): DiagnosisBody[] => {
      const { kind, namespace, name, body } = manifest;
      const claim = kind === "PersistentVolumeClaim" ? PendingClaim.safeParse(body).data : undefined;
      if (claim === undefined || measureAge(input, claim.metadata.creationTimestamp) < SETTLE_MS) return [];
      const object = objectName(manifest);
      const pods = listLivePods(input.manifests).filter(
        (pod) => pod.manifest.namespace === namespace && listClaims(pod.manifest).includes(object),
      );
      const [warning] = findWarnings(manifest);
      const explanation = explainClaim(input, { ...claim, pods, warning }, classes);
      if (explanation === undefined) return [];
      return [
        {
          severity: pods.length > 0 ? "critical" : "warning",
          object,
          cause: explanation.why,
          message: `it stays Pending: ${explanation.why}`,
          evidence: [
            `StorageClasses: ${classes.map((one) => one.name).join(", ") || "none"}`,
            ...(warning === undefined ? [] : [`${warning.reason}: ${warning.message}`]),
          ],
          fix: explanation.fix,
          command: kubectlCommand(input, `-n ${namespace} describe pvc ${name}`),
          symptoms: pods.map(({ workload }) => objectName(workload)),
        },
      ];
    });
  },
};

/** @returns undefined if the claim is expected to be pending */
function explainClaim(
  input: DoctorInput,
  claim: Claim,
  classes: readonly Manifest[],
): Explanation | undefined {
  const { storageClassName: name, volumeName } = claim.spec;
  if (volumeName !== undefined) {
    return {
      why: `PersistentVolume ${volumeName} is missing, taken, or does not match`,
      fix: "compare the volume's class, size, access mode and claimRef with the claim",
    };
  }
  if (name === "") return NO_VOLUME;
  // Kubernetes assigns the default class retroactively.
  if (name === undefined) {
    return {
      why: "it specifies no StorageClass, and the cluster has no default",
      fix: `${classes.length === 0 ? "install a storage provisioner, and " : ""}annotate a StorageClass with storageclass.kubernetes.io/is-default-class=true`,
    };
  }
  const storageClass = StorageClass.safeParse(classes.find((one) => one.name === name)?.body).data;
  if (storageClass === undefined) {
    return {
      why: `StorageClass ${name} does not exist`,
      fix: "install that class and its provisioner, or create the claim again with another storageClassName",
    };
  }
  return explainProvisioning(input, claim, storageClass);
}

function explainProvisioning(
  input: DoctorInput,
  { metadata, pods, warning }: Claim,
  { provisioner, volumeBindingMode }: z.infer<typeof StorageClass>,
): Explanation | undefined {
  const hasFailed = warning?.reason === "ProvisioningFailed" && !warning.message.startsWith("storageclass.");
  const started = [metadata.creationTimestamp];
  if (volumeBindingMode === "WaitForFirstConsumer") {
    if (pods.length === 0) return undefined;
    if (!hasFailed && metadata.annotations["volume.kubernetes.io/selected-node"] === undefined) {
      const refusals = pods.map(({ conditions }) => findRefusal(conditions)?.message ?? "");
      return refusals.some((one) => one.includes("persistent volumes to bind")) ? NO_VOLUME : undefined;
    }
    started.push(...pods.map(({ created }) => created ?? undefined));
  }
  if (provisioner === "kubernetes.io/no-provisioner") return NO_VOLUME;
  if (hasFailed) {
    return {
      why: `provisioner ${provisioner} fails`,
      fix: "correct the provisioner's error; it retries automatically",
    };
  }
  if (started.some((time) => measureAge(input, time) < PROVISION_MS)) return undefined;
  return {
    why: `provisioner ${provisioner} has not created a volume`,
    fix: "install that provisioner, or check its pods and their logs",
  };
}
