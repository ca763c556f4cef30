import { z } from "zod";
import { defineKind, type ObjectOf } from "./kind.ts";
import { count, listOf, optionalText, strings, struct, text } from "./meta.ts";

export const Services = defineKind("v1", "Service", {
  spec: struct({
    type: z.string().default("ClusterIP"),
    clusterIP: optionalText,
    selector: strings,
    ports: listOf(
      z.object({
        name: optionalText,
        port: count,
        nodePort: z.number().optional(),
        protocol: optionalText,
        appProtocol: optionalText,
      }),
    ),
  }),
  status: struct({
    loadBalancer: struct({ ingress: listOf(z.object({ ip: optionalText, hostname: optionalText })) }),
  }),
});
export type Service = ObjectOf<typeof Services>;

export const EndpointSlices = defineKind("discovery.k8s.io/v1", "EndpointSlice", {
  endpoints: listOf(
    z.object({
      addresses: listOf(z.string()),
      conditions: struct({ ready: z.boolean().default(true) }),
      nodeName: optionalText,
      targetRef: z.object({ kind: text, name: text, namespace: optionalText }).optional(),
    }),
  ),
  ports: listOf(z.object({ name: z.string().nullish(), port: z.number().nullish() })),
});

export const Ingresses = defineKind("networking.k8s.io/v1", "Ingress", {
  spec: struct({
    rules: listOf(
      z.object({
        host: text,
        http: z
          .object({
            paths: listOf(
              z.object({
                path: optionalText,
                backend: z.object({ service: z.object({ name: text }).optional() }).optional(),
              }),
            ),
          })
          .optional(),
      }),
    ),
    tls: listOf(z.object({ secretName: optionalText, hosts: listOf(z.string()) })),
  }),
});

const serviceRefs = listOf(z.object({ name: text, namespace: optionalText }));

export const HTTPRoutes = defineKind("gateway.networking.k8s.io/v1", "HTTPRoute", {
  spec: struct({ hostnames: listOf(z.string()), rules: listOf(z.object({ backendRefs: serviceRefs })) }),
});

export const IngressRoutes = defineKind("traefik.io/v1alpha1", "IngressRoute", {
  spec: struct({
    routes: listOf(z.object({ match: text, services: serviceRefs })),
    tls: z.object({ secretName: optionalText }).nullish(),
  }),
});
