import { isTrue, selectMap, selectString, selectStrings, selectValues } from "./fields.ts";
import type { Manifest } from "./manifest.ts";

/** A pod's use of a Secret or ConfigMap. */
export interface Reference {
  readonly kind: "Secret" | "ConfigMap";
  readonly namespace: string;
  readonly name: string;
  /** The keys that the pod refers to by name. */
  readonly keys: readonly string[];
  readonly optional: boolean;
  /** For example "volume config". */
  readonly use: string;
}

/** @param spec for a workload, that of its pods */
export function listReferences(
  { body, namespace }: Manifest,
  spec: unknown = selectMap(body, "spec"),
): readonly Reference[] {
  const refer = (use: string, source: unknown, suffix = "") =>
    (["Secret", "ConfigMap"] as const).flatMap((kind) =>
      selectValues(source, `${kind === "Secret" ? "secret" : "configMap"}${suffix}`).map((one): Reference => {
        const name = selectString(one, "name") ?? selectString(one, "secretName") ?? "";
        const keys = ["key", "items.key"].flatMap((path) => selectStrings(one, path));
        return { kind, namespace, name, keys, optional: isTrue(one, "optional"), use };
      }),
    );
  // The kubelet ignores a volume that no container mounts.
  const mounted = selectInContainers(spec, "volumeMounts.name");
  return [
    ...selectInContainers(spec, "env").flatMap((one) =>
      refer(`env ${selectString(one, "name")}`, selectMap(one, "valueFrom"), "KeyRef"),
    ),
    ...selectInContainers(spec, "envFrom").flatMap((one) => refer("envFrom", one, "Ref")),
    ...selectValues(spec, "volumes").flatMap((volume) => {
      const name = selectString(volume, "name");
      const sources = mounted.includes(name) ? [volume, ...selectValues(volume, "projected.sources")] : [];
      return sources.flatMap((source) => refer(`volume ${name}`, source));
    }),
  ];
}

export interface ContainerVariable {
  readonly name: string;
  readonly value: string;
}

/** The environment variables of all its containers. */
export function listVariables({ body }: Manifest): readonly ContainerVariable[] {
  return selectInContainers(selectMap(body, "spec"), "env").map((one) => ({
    name: selectString(one, "name") ?? "",
    value: selectString(one, "value") ?? "",
  }));
}

function selectInContainers(spec: unknown, path: string): readonly unknown[] {
  return ["initContainers", "containers"].flatMap((field) => selectValues(spec, `${field}.${path}`));
}
