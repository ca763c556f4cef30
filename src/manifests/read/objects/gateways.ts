import { z } from "zod";
import { isGatewayRoute } from "./backends.ts";
import { selectString, selectValues } from "./fields.ts";
import { lenientList } from "./lenient.ts";
import type { Manifest } from "./manifest.ts";

const GATEWAY_API = "gateway.networking.k8s.io";

const Listener = z.object({
  name: z.string(),
  port: z.number().optional().catch(undefined),
  hostname: z.string().nullish(),
  allowedRoutes: z
    .object({ namespaces: z.object({ from: z.string().nullish() }).nullish() })
    .nullish()
    .catch(undefined),
});
const Gateway = z.object({ spec: z.object({ listeners: lenientList(Listener) }) });
const Route = z.object({
  spec: z.object({
    hostnames: lenientList(z.string()),
    parentRefs: lenientList(
      z.object({
        group: z.string().default(GATEWAY_API),
        kind: z.string().default("Gateway"),
        name: z.string(),
        namespace: z.string().nullish(),
        sectionName: z.string().nullish(),
        port: z.number().nullish(),
      }),
    ),
  }),
});

export interface GatewayObject {
  readonly manifest: Manifest;
  readonly listeners: NonNullable<z.infer<typeof Gateway>["spec"]>["listeners"];
}

export function gateways(manifests: readonly Manifest[]): readonly GatewayObject[] {
  return manifests.flatMap((manifest) => {
    if (manifest.kind !== "Gateway" || !manifest.apiVersion.startsWith(`${GATEWAY_API}/`)) return [];
    const spec = Gateway.safeParse(manifest.body).data?.spec;
    return spec === undefined ? [] : [{ manifest, listeners: spec.listeners }];
  });
}

/** A route's parent Gateway. */
export interface ParentReference {
  readonly name: string;
  readonly namespace: string;
  /** The listener to attach to; undefined means all. */
  readonly sectionName: string | undefined;
  readonly port: number | undefined;
}

export interface GatewayRoute {
  readonly manifest: Manifest;
  /** Empty means all of the listener's hosts. */
  readonly hostnames: readonly string[];
  readonly parents: readonly ParentReference[];
}

export function gatewayRoutes(manifests: readonly Manifest[]): readonly GatewayRoute[] {
  return manifests.flatMap((manifest) => {
    const spec = isGatewayRoute(manifest) ? Route.safeParse(manifest.body).data?.spec : undefined;
    if (spec === undefined) return [];
    const parents = spec.parentRefs
      .filter(({ group, kind }) => group === GATEWAY_API && kind === "Gateway")
      .map(({ name, namespace, sectionName, port }) => ({
        name,
        namespace: namespace ?? manifest.namespace,
        sectionName: sectionName ?? undefined,
        port: port ?? undefined,
      }));
    return [{ manifest, hostnames: spec.hostnames, parents }];
  });
}

/** Whether a ReferenceGrant allows a route to use a Service in another namespace. */
export function isGranted(
  manifests: readonly Manifest[],
  route: Manifest,
  service: { readonly namespace: string; readonly name: string },
): boolean {
  return manifests.some(({ kind, namespace, body }) => {
    if (kind !== "ReferenceGrant" || namespace !== service.namespace) return false;
    const has = (field: string, wanted: object) =>
      selectValues(body, field).some((one) =>
        Object.entries(wanted).every(([key, value]) => (selectString(one, key) ?? "") === value),
      );
    return (
      has("spec.from", { group: GATEWAY_API, kind: route.kind, namespace: route.namespace }) &&
      ["", service.name].some((name) => has("spec.to", { group: "", kind: "Service", name }))
    );
  });
}

/** Whether a route's hostname overlaps a listener's. `*.` matches one or more labels. */
export function hostsOverlap(one: string, other: string): boolean {
  const [left, right] = [one.toLowerCase(), other.toLowerCase()];
  if (left === right) return true;
  return covers(left, right) || covers(right, left);
}

function covers(wide: string, narrow: string): boolean {
  return wide.startsWith("*.") && narrow.endsWith(wide.slice(1));
}
