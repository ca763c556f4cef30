import type { Event } from "../../../clients/kubernetes/model/core.ts";
import type { ObjectOf } from "../../../clients/kubernetes/model/kind.ts";
import { isTerminating } from "../../../clients/kubernetes/model/meta.ts";
import {
  type PersistentVolumeClaim,
  PersistentVolumeClaims,
  StorageClasses,
} from "../../../clients/kubernetes/model/storage.ts";
import { findRefusal } from "../../../clients/kubernetes/unschedulable.ts";
import { SETTLE_MS, measureAge } from "../age.ts";
import type { FindingBody, Rule, DoctorInput } from "../rule.ts";
import { indexWarnings } from "../../../manifests/read/objects/events.ts";
import { parseObject, selectObjects } from "../../../manifests/read/objects/live-objects.ts";
import { type LivePod, listLivePods } from "../../../manifests/read/objects/live-pods.ts";
import { type Manifest, objectName } from "../../../manifests/read/objects/manifest.ts";
import { STORAGE_CLASS } from "../../../manifests/platform/storage/layout.ts";
import { kubectlCommand } from "../../../manifests/read/remedy.ts";

/** How long a provisioner may take without reporting an event. */
const PROVISION_MS = 60_000;

interface Claim extends PersistentVolumeClaim {
  readonly pods: readonly LivePod[];
  readonly warning: Event | undefined;
}

interface Explanation {
  readonly why: string;
  readonly fix: string;
}

const NO_VOLUME: Explanation = {
  why: "no PersistentVolume matches it, and no provisioner creates one",
  fix: "create a PersistentVolume of its class, size and access mode, or use a StorageClass with a provisioner",
};

const ADD_STORAGE = "add storage: { size: 100GiB } to castle.yaml, and run castle up";

export const unboundClaim: Rule = {
  id: "unbound-claim",
  title: "A PersistentVolumeClaim gets no volume",
  requiredKinds: ["PersistentVolumeClaim", "StorageClass", "Pod"],
  diagnose: (input) => {
    if (input.at === undefined) return [];
    const classes = input.manifests.filter(({ kind }) => kind === "StorageClass");
    const findWarnings = indexWarnings(input.manifests);
    return selectObjects(input.manifests, PersistentVolumeClaims).flatMap((claim): FindingBody | [] => {
      if (claim.status.phase !== "Pending" || isTerminating(claim)) return [];
      if (measureAge(input, claim.metadata.creationTimestamp) < SETTLE_MS) return [];
      const { manifest } = claim;
      const { namespace, name } = manifest;
      const object = objectName(manifest);
      const pods = listLivePods(input.manifests).filter(({ claims }) => claims.includes(object));
      const [warning] = findWarnings(manifest);
      const explanation = explainClaim(input, { ...claim, pods, warning }, classes);
      if (explanation === undefined) return [];
      return {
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
      };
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
    const annotate = "annotate a StorageClass with storageclass.kubernetes.io/is-default-class=true";
    const withoutClass =
      input.examination === undefined ? `install a storage provisioner, and ${annotate}` : ADD_STORAGE;
    return {
      why: "it specifies no StorageClass, and the cluster has no default",
      fix: classes.length === 0 ? withoutClass : annotate,
    };
  }
  const storageClass = parseObject(
    classes.find((one) => one.name === name),
    StorageClasses,
  );
  if (storageClass === undefined) {
    return {
      why: `StorageClass ${name} does not exist`,
      fix:
        name === STORAGE_CLASS
          ? ADD_STORAGE
          : "install that class and its provisioner, or use a claim with another name and storageClassName, because the class of a claim cannot change",
    };
  }
  return explainProvisioning(input, claim, storageClass);
}

function explainProvisioning(
  input: DoctorInput,
  { metadata, pods, warning }: Claim,
  { provisioner, volumeBindingMode }: ObjectOf<typeof StorageClasses>,
): Explanation | undefined {
  const hasFailed = warning?.reason === "ProvisioningFailed" && !warning.message.startsWith("storageclass.");
  const started = [metadata.creationTimestamp];
  if (volumeBindingMode === "WaitForFirstConsumer") {
    if (pods.length === 0) return undefined;
    if (!hasFailed && metadata.annotations["volume.kubernetes.io/selected-node"] === undefined) {
      const refusals = pods.map(({ conditions }) => findRefusal(conditions)?.message ?? "");
      return refusals.some((one) => one.includes("persistent volumes to bind")) ? NO_VOLUME : undefined;
    }
    started.push(...pods.map(({ created }) => created));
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
