import type { KubernetesObject } from "../../clients/kubernetes/object.ts";
import { areaPath, STORAGE_CLASS } from "../../manifests/platform/storage/layout.ts";
import { NEW_VOLUME_ANNOTATION, DELETABLE_ANNOTATION } from "../../formats/kubernetes-keys.ts";

interface Policy {
  readonly resource: string;
  readonly operations: readonly string[];
  /** CEL: which requests it checks. */
  readonly condition: string;
  readonly validations: readonly { readonly expression: string; readonly message: string }[];
}

/** The scheduler sets it to ask the provisioner for a volume on that node. */
const SELECTED_NODE = "volume.kubernetes.io/selected-node";

const readAnnotation = (object: string, key: string) =>
  `${object}.metadata.?annotations[?'${key}'].orValue('')`;

/** No empty volume is created until the binder has found that the claim has no data. The pod's events show the messages. */
const NEW_VOLUMES: Policy = {
  resource: "persistentvolumeclaims",
  operations: ["CREATE", "UPDATE"],
  condition: [
    `object.spec.?storageClassName.orValue('') == '${STORAGE_CLASS}'`,
    "object.spec.?volumeName.orValue('') == ''",
    `${readAnnotation("object", SELECTED_NODE)} != ''`,
    `(oldObject == null || ${readAnnotation("oldObject", SELECTED_NODE)} == '')`,
  ].join(" && "),
  validations: [
    {
      expression: "object.spec.accessModes.all(mode, mode.startsWith('ReadWriteOnce'))",
      message: "a volume of the class castle is on one node: use ReadWriteOnce, or another class",
    },
    {
      expression: `object.spec.volumeMode == 'Filesystem' && ${readAnnotation("object", "volumeType")} in ['', 'local']`,
      message: "the class castle has no block devices or hostPath volumes: remove volumeMode and volumeType",
    },
    {
      expression: "!has(object.spec.dataSource) && !has(object.spec.dataSourceRef)",
      message: "the class castle cannot fill a volume from a dataSource: use another class",
    },
    {
      expression:
        "!object.metadata.?ownerReferences.orValue([]).exists(owner, owner.kind == 'Pod' && object.metadata.name.startsWith(owner.name + '-'))",
      message:
        "the class castle would keep the data of an ephemeral volume forever: use emptyDir, or another class",
    },
    {
      expression: `${readAnnotation("object", NEW_VOLUME_ANNOTATION)} == object.metadata.uid`,
      message:
        "castle is checking whether this claim already has data; if the pod stays Pending, run castle up",
    },
  ],
};

/** The binder finds data through its PersistentVolume, which must therefore remain and stay reserved for its claim. */
const KEPT_VOLUMES: Policy = {
  resource: "persistentvolumes",
  operations: ["UPDATE", "DELETE"],
  condition: `oldObject.spec.?storageClassName.orValue('') == '${STORAGE_CLASS}' && oldObject.spec.?local.path.orValue('').startsWith('${areaPath("volumes")}/')`,
  validations: [
    {
      expression: `object != null || ${readAnnotation("oldObject", DELETABLE_ANNOTATION)} == 'true'`,
      message: "this volume leads a claim to its data; castle volumes delete NAMESPACE/CLAIM deletes both",
    },
    {
      expression: `object == null || ${[
        "?claimRef.name",
        "?claimRef.namespace",
        "?storageClassName",
        "persistentVolumeReclaimPolicy",
      ]
        .map((field) => `object.spec.${field} == oldObject.spec.${field}`)
        .join(" && ")}`,
      message:
        "this volume keeps its claim, class and reclaim policy; a new claim of the same name is bound to it automatically",
    },
  ],
};

export function buildPolicies(): readonly KubernetesObject[] {
  return [
    ...buildPolicy("castle-new-volumes", NEW_VOLUMES),
    ...buildPolicy("castle-kept-volumes", KEPT_VOLUMES),
  ];
}

function buildPolicy(name: string, { resource, operations, condition, validations }: Policy) {
  const common = { apiVersion: "admissionregistration.k8s.io/v1", metadata: { name } };
  const resourceRules = [{ apiGroups: [""], apiVersions: ["v1"], resources: [resource], operations }];
  const matchConditions = [{ name: "castle", expression: condition }];
  return [
    {
      ...common,
      kind: "ValidatingAdmissionPolicy",
      spec: { matchConstraints: { resourceRules }, matchConditions, validations },
    },
    {
      ...common,
      kind: "ValidatingAdmissionPolicyBinding",
      spec: { policyName: name, validationActions: ["Deny"] },
    },
  ];
}
