import { z } from "zod";
import { hasLabels } from "../../../clients/kubernetes/model/meta.ts";
import { lenientList } from "./lenient.ts";
import type { Manifest } from "./manifest.ts";
import type { PodTemplate } from "./pods.ts";

const ServicePort = z.object({
  name: z
    .string()
    .nullish()
    .transform((name) => name ?? undefined),
  port: z.number(),
  protocol: z.string().default("TCP"),
  targetPort: z
    .union([z.number(), z.string()])
    .nullish()
    .transform((port) => (port === null || port === "" || port === 0 ? undefined : port)),
});
const Service = z.object({
  spec: z.object({
    type: z.string().default("ClusterIP"),
    selector: z
      .record(z.string(), z.string())
      .nullish()
      .transform((selector) => selector ?? {}),
    ports: z.array(z.unknown()).nullish().catch([]),
    clusterIP: z.string().default(""),
    externalTrafficPolicy: z.string().default("Cluster"),
  }),
  status: z
    .object({
      loadBalancer: z
        .object({ ingress: z.array(z.object({ ip: z.string().optional() })).default([]) })
        .default({ ingress: [] }),
    })
    .default({ loadBalancer: { ingress: [] } }),
});

export interface ServiceObject {
  readonly manifest: Manifest;
  readonly type: string;
  /** Empty if the endpoints are managed manually. */
  readonly selector: Readonly<Record<string, string>>;
  readonly clusterIP: string;
  /** With `Local`, only nodes that run one of its pods announce the address. */
  readonly externalTrafficPolicy: string;
  /** The load balancer addresses; empty until one is assigned. */
  readonly addresses: readonly string[];
  readonly ports: readonly z.infer<typeof ServicePort>[];
  /** Some ports are not in `ports` because their numbers are variables or invalid. */
  readonly hasUnreadablePorts: boolean;
}

export function services(manifests: readonly Manifest[]): readonly ServiceObject[] {
  return manifests.flatMap((manifest): ServiceObject[] => {
    if (manifest.kind !== "Service" || manifest.apiVersion !== "v1") return [];
    const found = Service.safeParse(manifest.body).data;
    if (found === undefined) return [];
    const addresses = found.status.loadBalancer.ingress.flatMap(({ ip }) => ip ?? []);
    const written = found.spec.ports ?? [];
    const ports = lenientList(ServicePort).parse(written);
    return [{ manifest, addresses, ...found.spec, ports, hasUnreadablePorts: ports.length < written.length }];
  });
}

/** The pods that a Service selects. An ExternalName Service or one without a selector has none. */
export function podsOf(
  { manifest, selector, type }: ServiceObject,
  templates: readonly PodTemplate[],
): readonly PodTemplate[] {
  if (type === "ExternalName" || Object.keys(selector).length === 0) return [];
  return templates.filter(
    ({ manifest: pod, labels }) => pod.namespace === manifest.namespace && hasLabels(labels, selector),
  );
}
