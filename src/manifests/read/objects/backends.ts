import { z } from "zod";
import { lenientList } from "./lenient.ts";
import type { Manifest } from "./manifest.ts";

/** The target of an Ingress, a Traefik IngressRoute or a Gateway API route. */
export interface Backend {
  readonly service: string;
  readonly namespace: string;
  /** The Service port; undefined means any. */
  readonly port: string | number | undefined;
}

const GATEWAY_ROUTES: ReadonlySet<string> = new Set([
  "HTTPRoute",
  "GRPCRoute",
  "TLSRoute",
  "TCPRoute",
  "UDPRoute",
]);
const TRAEFIK_ROUTES: ReadonlySet<string> = new Set(["IngressRoute", "IngressRouteTCP", "IngressRouteUDP"]);

const IngressBackend = z.object({
  service: z.object({
    name: z.string(),
    port: z.object({ name: z.string().optional(), number: z.number().optional() }),
  }),
});
const Ingress = z.object({
  spec: z.object({
    defaultBackend: IngressBackend.optional().catch(undefined),
    rules: lenientList(
      z.object({ http: z.object({ paths: lenientList(z.object({ backend: IngressBackend })) }) }),
    ),
  }),
});
const IngressRoute = z.object({
  spec: z.object({
    routes: lenientList(
      z.object({
        services: lenientList(
          z.object({
            name: z.string(),
            namespace: z.string().optional(),
            kind: z.string().default("Service"),
            port: z.union([z.string(), z.number()]).optional(),
          }),
        ),
      }),
    ),
  }),
});
const BackendRef = z.object({
  group: z.string().default(""),
  kind: z.string().default("Service"),
  name: z.string(),
  namespace: z.string().nullish(),
  port: z.number().optional(),
});
const Filters = lenientList(z.object({ requestMirror: z.object({ backendRef: BackendRef }) }));
const GatewayRoute = z.object({
  spec: z.object({
    rules: lenientList(z.object({ backendRefs: lenientList(BackendRef), filters: Filters })),
  }),
});

/** Whether an object is a route of the Gateway API. */
export function isGatewayRoute({ kind, apiVersion }: Pick<Manifest, "kind" | "apiVersion">): boolean {
  return GATEWAY_ROUTES.has(kind) && apiVersion.startsWith("gateway.networking.k8s.io/");
}

export function backendsOf(manifest: Manifest): readonly Backend[] {
  const { kind, namespace, body } = manifest;
  if (kind === "Ingress") {
    const spec = Ingress.safeParse(body).data?.spec;
    const backends = (spec?.rules ?? []).flatMap(({ http }) => http.paths.map(({ backend }) => backend));
    return [...(spec?.defaultBackend === undefined ? [] : [spec.defaultBackend]), ...backends].flatMap(
      ({ service: { name, port } }) =>
        port.number === undefined && port.name === undefined
          ? []
          : [{ service: name, namespace, port: port.number ?? port.name }],
    );
  }
  if (TRAEFIK_ROUTES.has(kind)) {
    const routes = IngressRoute.safeParse(body).data?.spec.routes ?? [];
    return routes.flatMap(({ services }) =>
      services.flatMap((service) =>
        service.kind !== "Service" || service.name.includes("@")
          ? []
          : [{ service: service.name, namespace: service.namespace ?? namespace, port: service.port }],
      ),
    );
  }
  if (!isGatewayRoute(manifest)) return [];
  const rules = GatewayRoute.safeParse(body).data?.spec.rules ?? [];
  const references = rules.flatMap(({ backendRefs, filters }) => [
    ...backendRefs,
    ...filters.map(({ requestMirror }) => requestMirror.backendRef),
  ]);
  return references.flatMap((one) =>
    one.group === "" && one.kind === "Service"
      ? [{ service: one.name, namespace: one.namespace ?? namespace, port: one.port }]
      : [],
  );
}
