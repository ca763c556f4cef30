import { EndpointSlices } from "../../../clients/kubernetes/model/network.ts";
import { parseObject } from "./live-objects.ts";
import type { ServiceObject } from "./services.ts";
import { type Manifest, objectName } from "./manifest.ts";

const SERVICE_LABEL = "kubernetes.io/service-name";

/** A pod behind a Service, with its resolved ports. */
export interface Endpoint {
  /** NAMESPACE/NAME */
  readonly pod: string;
  readonly node: string | undefined;
  readonly address: string;
  readonly ready: boolean;
  /** EndpointSlice NAMESPACE/NAME */
  readonly slice: string;
  /** The pod's port by the Service port's name; the name of a lone port may be empty. */
  readonly ports: ReadonlyMap<string, number>;
}

/** The pods in a Service's EndpointSlices. */
export function endpointsOf(
  { manifest }: ServiceObject,
  manifests: readonly Manifest[],
): readonly Endpoint[] {
  return manifests.flatMap((slice): Endpoint[] => {
    if (slice.namespace !== manifest.namespace || slice.labels[SERVICE_LABEL] !== manifest.name) return [];
    const found = parseObject(slice, EndpointSlices);
    if (found === undefined) return [];
    const ports = new Map(
      found.ports.flatMap(({ name, port }) =>
        typeof port === "number" ? [[name ?? "", port] as const] : [],
      ),
    );
    return found.endpoints.flatMap(({ addresses, conditions, nodeName, targetRef }) => {
      if (targetRef?.kind !== "Pod") return [];
      return {
        pod: `${targetRef.namespace ?? slice.namespace}/${targetRef.name}`,
        node: nodeName,
        address: addresses[0] ?? "",
        ready: conditions.ready,
        slice: objectName(slice),
        ports,
      };
    });
  });
}
