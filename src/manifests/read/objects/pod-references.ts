import { z } from "zod";
import { lenientList } from "./lenient.ts";
import type { Manifest } from "./manifest.ts";

const Selector = z
  .object({
    name: z.string().optional(),
    secretName: z.string().optional(),
    key: z.string().optional(),
    items: lenientList(z.object({ key: z.string() })),
    optional: z.boolean().default(false),
  })
  .optional();
const Container = z.object({
  env: lenientList(
    z.object({
      name: z.string(),
      value: z.string().default(""),
      valueFrom: z.object({ secretKeyRef: Selector, configMapKeyRef: Selector }).optional(),
    }),
  ),
  envFrom: lenientList(z.object({ secretRef: Selector, configMapRef: Selector })),
  volumeMounts: lenientList(z.object({ name: z.string() })),
});
const Source = z.object({ secret: Selector, configMap: Selector });
const Pod = z.object({
  spec: z
    .object({
      initContainers: lenientList(Container),
      containers: lenientList(Container),
      volumes: lenientList(
        Source.extend({
          name: z.string(),
          projected: z.object({ sources: lenientList(Source) }).optional(),
        }),
      ),
    })
    .prefault({}),
});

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

export function listReferences(pod: Manifest): readonly Reference[] {
  const { initContainers, containers, volumes } = Pod.parse(pod.body).spec;
  const all = [...initContainers, ...containers];
  const refer = (use: string, { secret, configMap }: z.infer<typeof Source>): Reference[] => {
    const selector = secret ?? configMap;
    if (selector === undefined) return [];
    const { secretName = "", name = secretName, key, items, optional } = selector;
    const keys = key === undefined ? items.map((item) => item.key) : [key];
    return [{ kind: secret ? "Secret" : "ConfigMap", namespace: pod.namespace, name, keys, optional, use }];
  };
  // The kubelet ignores a volume that no container mounts.
  const mounted = new Set(all.flatMap(({ volumeMounts }) => volumeMounts.map(({ name }) => name)));
  return [
    ...listVariables(pod).flatMap(({ name, valueFrom }) =>
      refer(`env ${name}`, { secret: valueFrom?.secretKeyRef, configMap: valueFrom?.configMapKeyRef }),
    ),
    ...all
      .flatMap(({ envFrom }) => envFrom)
      .flatMap(({ secretRef, configMapRef }) =>
        refer("envFrom", { secret: secretRef, configMap: configMapRef }),
      ),
    ...volumes
      .filter(({ name }) => mounted.has(name))
      .flatMap((volume) =>
        (volume.projected?.sources ?? [volume]).flatMap((source) => refer(`volume ${volume.name}`, source)),
      ),
  ];
}

/** The environment variables of all its containers. */
export function listVariables(pod: Manifest) {
  const { initContainers, containers } = Pod.parse(pod.body).spec;
  return [...initContainers, ...containers].flatMap(({ env }) => env);
}
