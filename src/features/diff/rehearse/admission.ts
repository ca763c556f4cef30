import { formatObject } from "../owner.ts";
import { copyFields, type Fields, fieldsAt } from "../../../manifests/read/repository/objects.ts";
import { asList, asMapping, getAt, getList } from "../../../spec/config-tree.ts";
import { readText } from "./owners.ts";
import { isStoppedFlux, type Scope } from "./scope.ts";

export const WEBHOOK = "castle-rehearsal";

export const ADMISSION_RULES = [
  { apiGroups: ["", "batch"], apiVersions: ["v1"], operations: ["CREATE"], resources: ["pods", "jobs"] },
  { apiGroups: [""], apiVersions: ["v1"], operations: ["UPDATE"], resources: ["persistentvolumes"] },
  {
    apiGroups: ["kustomize.toolkit.fluxcd.io", "helm.toolkit.fluxcd.io"],
    apiVersions: ["*"],
    operations: ["CREATE", "UPDATE"],
    resources: ["kustomizations", "helmreleases"],
  },
];

export interface AdmissionReview {
  readonly apiVersion: string;
  readonly kind: string;
  readonly response: {
    readonly uid: string;
    readonly allowed: boolean;
    readonly status?: { readonly code: number; readonly message: string };
    readonly patchType?: string;
    /** A JSON patch, in Base64. */
    readonly patch?: string;
  };
}

/**
 * Answers an AdmissionReview of the twin. Flux would revert edits to the objects themselves.
 * @param released the owners that Flux may reconcile now
 */
export function reviewAdmission(
  review: unknown,
  scope: Scope,
  released: ReadonlySet<string>,
): AdmissionReview {
  const object = copyFields(asMapping(getAt(review, "request.object")));
  const spec =
    object["kind"] === "PersistentVolume"
      ? keepVolume(review)
      : admit(object, readText(review, "request.namespace"), scope, released);
  const patch = Buffer.from(JSON.stringify([{ op: "add", path: "/spec", value: spec }])).toString("base64");
  const verdict =
    spec === undefined
      ? { allowed: false, status: { code: 403, message: "it does not run during a rehearsal" } }
      : { allowed: true, patchType: "JSONPatch", patch };
  return {
    apiVersion: "admission.k8s.io/v1",
    kind: "AdmissionReview",
    response: { uid: readText(review, "request.uid"), ...verdict },
  };
}

/** The twin's volumes have other sources than in the repository, and the API server refuses to change them back. */
function keepVolume(review: unknown): unknown {
  const isFlux = /^system:serviceaccount:(?!kube-system:)/.test(
    readText(review, "request.userInfo.username"),
  );
  return getAt(review, isFlux ? "request.oldObject.spec" : "request.object.spec");
}

/** @returns the spec to store; undefined: the object is refused */
function admit(
  object: Fields,
  namespace: string,
  scope: Scope,
  released: ReadonlySet<string>,
): Fields | undefined {
  const [kind, spec] = [readText(object, "kind"), asMapping(object["spec"])];
  const name = readText(object, "metadata.name") || readText(object, "metadata.generateName");
  const owner = readText(getList(object, "metadata.ownerReferences")[0], "kind");
  if (kind === "Job") return owner === "CronJob" ? undefined : spec;
  if (kind !== "Pod") {
    // Health checks would wait for stopped applications. Unlike `suspend`, a missing dependency does not prevent pruning.
    const dependsOn = released.has(formatObject({ kind, namespace, name })) ? undefined : [{ name: WEBHOOK }];
    return { ...spec, dependsOn, wait: undefined, healthChecks: undefined };
  }
  if (owner === "Node") return spec;
  if (namespace === scope.flux && isStoppedFlux(name)) return undefined;
  if (namespace === scope.flux && /^(?:kustomize|helm)-controller/.test(name)) {
    // A new pod would wait for the lease of the previous one.
    const manager = asMapping(asList(spec["containers"])[0]);
    manager["args"] = [...asList(manager["args"]), "--enable-leader-election=false"];
  } else if (!scope.running.has(namespace) && !scope.system.has(namespace)) return undefined;
  return fitOnOneNode(spec, owner);
}

function fitOnOneNode(spec: Fields, owner: string): Fields {
  for (const container of [...asList(spec["initContainers"]), ...asList(spec["containers"])]) {
    const requests = fieldsAt(fieldsAt(asMapping(container), "resources"), "requests");
    for (const resource of ["cpu", "memory"]) if (resource in requests) requests[resource] = "0";
  }
  if (owner === "DaemonSet") return spec;
  return {
    ...spec,
    nodeName: undefined,
    nodeSelector: undefined,
    affinity: undefined,
    topologySpreadConstraints: undefined,
    tolerations: [...asList(spec["tolerations"]), { operator: "Exists", effect: "NoSchedule" }],
  };
}
