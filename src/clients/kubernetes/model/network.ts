import { z } from "zod";
import { defineKind, type ObjectOf } from "./kind.ts";
import { count, listOf, optionalText, text } from "./meta.ts";

export const Services = defineKind("v1", "Service", {
  spec: z
    .object({
      type: z.string().default("ClusterIP"),
      clusterIP: optionalText,
      ports: listOf(
        z.object({ name: optionalText, port: count, protocol: optionalText, appProtocol: optionalText }),
      ),
    })
    .prefault({}),
  status: z
    .object({
      loadBalancer: z
        .object({ ingress: listOf(z.object({ ip: optionalText, hostname: optionalText })) })
        .prefault({}),
    })
    .prefault({}),
});
export type Service = ObjectOf<typeof Services>;

export const EndpointSlices = defineKind("discovery.k8s.io/v1", "EndpointSlice", {
  endpoints: listOf(
    z.object({
      addresses: listOf(z.string()),
      conditions: z.object({ ready: z.boolean().default(true) }).prefault({}),
      nodeName: optionalText,
      targetRef: z.object({ kind: text, name: text, namespace: optionalText }).optional(),
    }),
  ),
  ports: listOf(z.object({ name: z.string().nullish(), port: z.number().nullish() })),
});

export const Ingresses = defineKind("networking.k8s.io/v1", "Ingress", {
  spec: z
    .object({
      rules: listOf(
        z.object({
          host: text,
          http: z.object({ paths: listOf(z.object({ path: optionalText })) }).optional(),
        }),
      ),
      tls: listOf(z.object({ secretName: optionalText, hosts: listOf(z.string()) })),
    })
    .prefault({}),
});

export const HTTPRoutes = defineKind("gateway.networking.k8s.io/v1", "HTTPRoute", {
  spec: z.object({ hostnames: listOf(z.string()) }).prefault({}),
});

export const IngressRoutes = defineKind("traefik.io/v1alpha1", "IngressRoute", {
  spec: z
    .object({
      routes: listOf(z.object({ match: text })),
      tls: z.object({ secretName: optionalText }).nullish(),
    })
    .prefault({}),
});
