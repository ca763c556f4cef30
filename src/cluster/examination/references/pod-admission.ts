import type { DoctorInput } from "../rule.ts";
import {
  selectMap,
  selectString,
  selectStrings,
  selectValues,
} from "../../../manifests/read/objects/fields.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { listImplicitNamespaces } from "./inventory.ts";
import type { Policy } from "./pod-standards.ts";

const ENFORCE = "pod-security.kubernetes.io/enforce";

export interface EnforcedPolicy extends Policy {
  /** Where the level comes from. */
  readonly evidence: string;
  /** FILE:LINE of the label. */
  readonly origin?: string;
  /** False if a machine config, a mutating policy or a second Namespace manifest may change the outcome. */
  readonly isCertain: boolean;
}

/** @returns a lookup for the Pod Security level that the files enforce in a namespace, on what `app` deploys */
export function indexPolicies(
  input: DoctorInput,
): (namespace: string | undefined, app: Manifest | undefined) => EnforcedPolicy | undefined {
  const { manifests, roots = [], elsewhere = [] } = input;
  const mayMutate = manifests.some(
    ({ kind, body }) =>
      /^(?:Assign|Mutating(?:Admission)?Policy)$/.test(kind) ||
      selectValues(body, "spec.rules.mutate").length > 0,
  );
  const sources = [...manifests, ...roots].flatMap(readNamespaceLabels);
  let hasDefault: boolean | undefined;
  const unlabeled = new Set(["default", ...manifests.flatMap(listImplicitNamespaces)]);
  for (const { name } of elsewhere.flatMap(readNamespaceLabels))
    if (name !== "default") unlabeled.delete(name);
  return (namespace, app) => {
    // Talos exempts kube-system.
    if (namespace === undefined || namespace === "kube-system") return undefined;
    const own = sources.filter(({ name }) => name === namespace);
    const labeled = own.filter(({ labels }) => labels[ENFORCE] !== undefined);
    if (labeled[0] !== undefined) {
      const { labels, origin } = labeled[0];
      const level = labels[ENFORCE];
      if (level !== "baseline" && level !== "restricted") return undefined;
      if (labeled.some((one) => one.labels[ENFORCE] !== level)) return undefined;
      const minor = Number(/^v1\.(\d+)$/.exec(String(labels[`${ENFORCE}-version`]))?.[1] ?? Infinity);
      return {
        level,
        minor,
        origin,
        evidence: `${origin}: ${ENFORCE}=${level}`,
        isCertain: !mayMutate && labeled.length === own.length,
      };
    }
    if (own.length === 0 && !unlabeled.has(namespace)) return undefined;
    hasDefault ??= hasTalosDefault(input);
    // An ApplicationSet template may add the label.
    if (!hasDefault || JSON.stringify(app?.body ?? {}).includes(ENFORCE)) return undefined;
    const evidence = `namespace ${namespace} has no ${ENFORCE} label, and Talos enforces baseline by default`;
    return { level: "baseline", minor: Infinity, evidence, isCertain: false };
  };
}

function readNamespaceLabels({ kind, name, labels, body, origin, appliedBy }: Manifest) {
  if (kind === "Namespace")
    return [
      { name, origin, labels: { ...labels, ...selectMap(appliedBy?.body, "spec.commonMetadata.labels") } },
    ];
  const managed = selectMap(body, "spec.syncPolicy.managedNamespaceMetadata.labels");
  if (Object.keys(managed).length === 0) return [];
  return selectStrings(body, "spec.destination.namespace").map((one) => ({
    name: one,
    origin,
    labels: managed,
  }));
}

/** Whether the files describe a Talos cluster, and nothing in them changes its admission configuration. */
function hasTalosDefault({ manifests, repository }: DoctorInput): boolean {
  const documents = (repository?.documents ?? []).map(({ body }) => body);
  const isTalos =
    manifests.some(({ labels }) => labels["app.kubernetes.io/part-of"] === "castle") ||
    documents.some((body) => isCastleFile(body) || selectString(body, "talosVersion") !== undefined);
  return isTalos && !/admissionControl(?!ler)/i.test(JSON.stringify(documents));
}

export function isCastleFile(body: unknown): boolean {
  return selectValues(body, "hypervisor").length > 0;
}
