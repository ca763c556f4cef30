import { asMapping } from "../../../spec/config-tree.ts";
import { selectString, selectValues } from "./fields.ts";
import type { Manifest } from "./manifest.ts";

/** The target of an Ingress, a Traefik IngressRoute or a Gateway API route. */
export interface Backend {
  readonly service: string;
  readonly namespace: string;
  /** The Service port; undefined means any. */
  readonly port: string | number | undefined;
}

/** Whether an object is a route of the Gateway API. */
export function isGatewayRoute({ kind, apiVersion }: Pick<Manifest, "kind" | "apiVersion">): boolean {
  return /^(?:HTTP|GRPC|TLS|TCP|UDP)Route$/.test(kind) && apiVersion.startsWith("gateway.networking.k8s.io/");
}

/** Invalid references are left to the schema check. */
export function backendsOf(manifest: Manifest): readonly Backend[] {
  return listTargets(manifest).flatMap((target) => {
    const { name, kind = "Service", group = "", port } = asMapping(target);
    if (typeof name !== "string" || name.includes("@") || kind !== "Service" || group !== "") return [];
    if (
      port !== undefined &&
      typeof port !== "number" &&
      (typeof port !== "string" || isGatewayRoute(manifest))
    )
      return [];
    return { service: name, namespace: selectString(target, "namespace") ?? manifest.namespace, port };
  });
}

function listTargets(manifest: Manifest): readonly unknown[] {
  const select = (...paths: string[]) => paths.flatMap((path) => selectValues(manifest.body, `spec.${path}`));
  if (isGatewayRoute(manifest)) return select("rules.backendRefs", "rules.filters.requestMirror.backendRef");
  if (/^IngressRoute(?:TCP|UDP)?$/.test(manifest.kind)) return select("routes.services");
  if (manifest.kind !== "Ingress") return [];
  return select("defaultBackend.service", "rules.http.paths.backend.service").flatMap((service) => {
    const port =
      selectValues(service, "port.number").find(Number.isInteger) ?? selectString(service, "port.name");
    return port === undefined ? [] : { name: asMapping(service)["name"], port };
  });
}
