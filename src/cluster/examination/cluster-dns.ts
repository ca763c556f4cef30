import type { NameServerAnswer } from "./examination.ts";
import { type Endpoint, endpointsOf } from "../../manifests/read/objects/endpoints.ts";
import { type Manifest, objectName } from "../../manifests/read/objects/manifest.ts";
import { type ServiceObject, services } from "../../manifests/read/objects/services.ts";

/** Talos uses this name regardless of the DNS server. */
export const CLUSTER_DNS_SERVICE = "Service kube-system/kube-dns";
const API_SERVICE = "Service default/kubernetes";

export function findClusterDns(manifests: readonly Manifest[]): ServiceObject | undefined {
  return services(manifests).find(({ manifest }) => objectName(manifest) === CLUSTER_DNS_SERVICE);
}

export function listReadyDnsPods(manifests: readonly Manifest[]): readonly Endpoint[] {
  const service = findClusterDns(manifests);
  return service === undefined ? [] : endpointsOf(service, manifests).filter(({ ready }) => ready);
}

/** Finds incorrect DNS responses, ignoring pods that could not be reached. */
export function findWrongAnswers(
  manifests: readonly Manifest[],
  answers: readonly NameServerAnswer[],
): readonly { readonly server: string; readonly message: string }[] {
  const expected = services(manifests).find(
    ({ manifest }) => objectName(manifest) === API_SERVICE,
  )?.clusterIP;
  return answers.flatMap(({ host, server, addresses, failed, unreached }) => {
    if (unreached !== undefined) return [];
    if (failed !== undefined) return [{ server, message: `the query for ${host} failed: ${failed}` }];
    if (expected === undefined || addresses.includes(expected)) return [];
    const result = addresses.length === 0 ? "does not resolve" : `resolves to ${addresses.join(", ")}`;
    return [{ server, message: `${host} ${result}, but the API is at ${expected}` }];
  });
}
