import { stringify } from "yaml";
import { controlPlanes } from "../../../spec/control-planes.ts";
import type { Castle } from "../../../spec/castle.ts";
import { plain, secure } from "../entry-points.ts";
import type { Manifest } from "../manifest.ts";
import { ingressAddress } from "../pool.ts";
import { metadataOf, port } from "./names.ts";
import { TALOS_ACCESS } from "./talos-access.ts";
import { clusterAccess, workload } from "./workload.ts";

const NAME = "exporter";
const CONFIG_FILE = "config.yaml";

/** castle's exporter: etcd members by name, Flux conditions, and probes of the sites as a visitor sees them. */
export function exporter(castle: Castle, image: string): Manifest[] {
  const config = stringify(configuration(castle), { lineWidth: 0 });
  return [
    ...clusterAccess(NAME, [
      { apiGroups: ["source.toolkit.fluxcd.io"], resources: ["gitrepositories"], verbs: ["list"] },
      { apiGroups: ["kustomize.toolkit.fluxcd.io"], resources: ["kustomizations"], verbs: ["list"] },
      { apiGroups: ["helm.toolkit.fluxcd.io"], resources: ["helmreleases"], verbs: ["list"] },
    ]),
    { apiVersion: "v1", kind: "ConfigMap", metadata: metadataOf(NAME), data: { [CONFIG_FILE]: config } },
    ...workload({
      name: NAME,
      image,
      port: port.exporter,
      ready: "/healthz",
      memory: { request: "16Mi", limit: "128Mi" },
      account: NAME,
      restartsOn: config,
      volumes: {
        "/etc/exporter": { configMap: { name: NAME } },
        // Optional: without Talos credentials, sites and Flux are still monitored.
        "/var/run/secrets/talos.dev": { secret: { optional: true, secretName: TALOS_ACCESS } },
      },
    }),
  ];
}

function configuration(castle: Castle): object {
  const tls = castle.ingress?.tls !== undefined;
  const door = tls ? secure : plain;
  const ingress = ingressAddress(castle) ?? "traefik.traefik.svc";
  return {
    controlPlanes: controlPlanes(castle).map(({ name, address }) => ({ name, address })),
    sites:
      castle.ingress === undefined
        ? []
        : (castle.sites ?? []).map(({ name, host }) => ({
            name,
            host,
            address: `${ingress}:${door.port}`,
            tls,
          })),
  };
}
