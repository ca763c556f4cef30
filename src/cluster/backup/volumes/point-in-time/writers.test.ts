import { expect, it } from "vitest";
import { StubApi } from "../../../../../test/fixtures/stub-api.ts";
import { Pods } from "../../../../clients/kubernetes/model/pod.ts";
import { Secret } from "../../../../support/secret.ts";
import { createFolderStorage } from "../../../../clients/storage/folder.ts";
import { listLocationServers } from "./location-servers.ts";
import { describeWriter } from "./writers.ts";

const mount = { name: "data" };
const describe = ({ container = {}, spec = {}, metadata = {} }) =>
  describeWriter(
    Pods.shape.parse({
      metadata: { namespace: "shop", name: "db", ...metadata },
      spec: {
        nodeName: "oak",
        containers: [{ volumeMounts: [mount], ...container }],
        volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }],
        ...spec,
      },
    }),
    [{ namespace: "shop", selector: { app: "s3" } }],
  );

it.each([
  [{}, 5_000],
  [{ livenessProbe: {} }, 5_000],
  [{ livenessProbe: { failureThreshold: 1 } }, 500],
  [{ livenessProbe: {}, readinessProbe: { periodSeconds: 2 } }, 2_500],
])("pauses a pod with the probes %j for at most %d ms", (container, limitMs) => {
  expect(describe({ container })).toMatchObject({ claims: ["shop/data"], exemption: undefined, limitMs });
});

it.each([
  [{ metadata: { annotations: { "castle.dev/backup-pause": "False" } } }, "castle.dev/backup-pause"],
  [{ metadata: { labels: { app: "s3" } } }, "stores the backups"],
  [{ spec: { priorityClassName: "system-node-critical" } }, "is critical"],
  [{ container: { ports: [{ containerPort: 53 }] } }, "serves DNS"],
  [{ container: { volumeMounts: [mount, { mountPropagation: "Bidirectional" }] } }, "storage driver"],
])("never pauses a pod with %j", (pod, reason) => {
  expect(describe(pod)?.exemption).toContain(reason);
});

it.each([
  { container: { volumeMounts: [{ ...mount, readOnly: true }] } },
  { spec: { nodeName: undefined } },
  { metadata: { labels: { "castle.dev/temporary": "backup" } } },
])("counts a pod with %j as no writer", (pod) => {
  expect(describe(pod)).toBeUndefined();
});

it.each([
  ["http://minio.store.svc.cluster.local:9000", 1],
  ["http://minio.store:9000", 1],
  ["http://192.0.2.7:9000", 1],
  ["http://192.0.2.11:30900", 1],
  ["https://ingress.lan", 1],
  ["https://route.lan", 1],
  ["https://traefik.lan", 1],
  ["https://minio.store.example.org", 0],
])("finds the pods behind the location %s", async (endpoint, count) => {
  const [metadata, minio] = [{ namespace: "store", name: "minio" }, { name: "minio" }];
  const objects: Record<string, object> = {
    services: {
      spec: { selector: { app: "s3" }, ports: [{ port: 9000, nodePort: 30_900 }] },
      status: { loadBalancer: { ingress: [{ ip: "192.0.2.7" }] } },
    },
    ingresses: {
      spec: { rules: [{ host: "ingress.lan", http: { paths: [{ backend: { service: minio } }] } }] },
    },
    httproutes: { spec: { hostnames: ["route.lan"], rules: [{ backendRefs: [minio] }] } },
    ingressroutes: { spec: { routes: [{ match: "Host(`traefik.lan`)", services: [minio] }] } },
  };
  const server = await StubApi.open((_, path) => ({
    body: { items: [{ metadata, ...objects[path.split(/[/?]/).findLast((word) => word in objects) ?? ""] }] },
  }));
  const key = new Secret("key");
  const s3 = {
    endpoint,
    bucket: "b",
    prefix: "",
    credentials: { accessKey: "", secretKey: key, region: "" },
  };
  const repository = { storage: { ...createFolderStorage("place"), location: { s3 } }, castle: "fort", key };
  const servers = await listLocationServers(server.api, repository, new AbortController().signal).finally(
    () => server.close(),
  );
  expect(servers).toEqual(
    Array.from({ length: count }, () => ({ namespace: "store", selector: { app: "s3" } })),
  );
});
