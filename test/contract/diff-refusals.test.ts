import { afterAll, beforeAll, expect, it } from "vitest";
import { z } from "zod";
import { findRefusals } from "../../src/features/diff/rules/refused.ts";
import { listRestarts } from "../../src/features/diff/rules/restarts.ts";
import { selectMap } from "../../src/manifests/read/objects/fields.ts";
import { applyObjects } from "../../src/clients/kubernetes/apply.ts";
import { Resources } from "../../src/clients/kubernetes/resources.ts";
import { type ApiServer, openApiServer } from "../fixtures/api-server.ts";
import { buildChange, readSide, writeClaim, writeJob, writeWorkload } from "../fixtures/diff-updates.ts";

const claim = (...parts: string[]) => `v1/PersistentVolumeClaim ${writeClaim(...parts)}`;
const volume = (fields: string) =>
  `v1/PersistentVolume spec: {accessModes: [ReadWriteOnce], capacity: {storage: «1|2»Gi}, ${fields}}`;
const service = (fields: string) => `v1/Service spec: {ports: [{port: 80}], ${fields}}`;
const set = (spec: string) => writeWorkload("StatefulSet", { spec });
const pod = (container: string, spec = "") =>
  `v1/Pod spec: {containers: [{name: main, image: "web:«1|2»", ${container}}], ${spec}}`;
const storageClass = (fields: string) =>
  `storage.k8s.io/v1/StorageClass provisioner: example.com/disk, ${fields}`;
const version = (name: string, storage: boolean, schema = "") =>
  `{name: ${name}, served: true, storage: ${storage}, schema: {openAPIV3Schema: {type: object, ${schema}}}}`;
const definition = (group: string, versions: string, scope = "Namespaced") =>
  `apiextensions.k8s.io/v1/CustomResourceDefinition metadata: {name: disks.${group}.test},
    spec: {group: ${group}.test, names: {kind: Disk, plural: disks}, scope: ${scope}, versions: [${versions}]}`;
const affinity = (node: string) =>
  `nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: In, values: [${node}]}]}]}}`;
const source = (name: string) => `{apiGroup: volsync.backube, kind: ReplicationDestination, name: ${name}}`;
const SNAPSHOT = "{apiGroup: snapshot.storage.k8s.io, kind: VolumeSnapshot, name: a}";
const FROZEN = "x-kubernetes-validations: [{rule: self == oldSelf}]";
const RBAC = "rbac.authorization.k8s.io";

const SHARED = [
  storageClass("metadata: {name: fixed}"),
  storageClass(
    'metadata: {name: usual, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}, allowVolumeExpansion: true',
  ),
  definition(
    "rules",
    version(
      "v1",
      true,
      `properties: {spec: {type: object, x-kubernetes-validations: [{rule: self.id == oldSelf.id}], properties: {
    id: {type: integer, default: 1}, size: {type: integer}, pool: {type: string, ${FROZEN}}, mode: {type: string, default: a, ${FROZEN}},
    parts: {type: array, maxItems: 5, x-kubernetes-list-type: map, x-kubernetes-list-map-keys: [name],
      items: {type: object, required: [name], properties: {name: {type: string}, slot: {type: integer, ${FROZEN}}}}}}}}`,
    ),
  ),
];

const REFUSED = [
  claim("", "«2|1»Gi"),
  claim("", "1«Gi|G»"),
  claim("", "1Gi", "ReadWrite«Once|Many»"),
  claim("storageClassName: fixed", "«1|2»Gi"),
  claim('storageClassName: ""', "«1|2»Gi"),
  ...[
    "storageClassName: «usual|fixed»",
    "«|storageClassName: fixed»",
    "«storageClassName: usual|»",
    "«|volumeMode: Block»",
    "volumeName: «a|b»",
    "«volumeName: a|»",
    "«|selector: {matchLabels: {a: b}}»",
    `«|dataSourceRef: ${source("a")}»`,
    `dataSourceRef: ${source("«a|b»")}`,
  ].map((fields) => claim(fields)),
  ...[
    "nfs: {server: «a|b», path: /a}",
    "hostPath: {path: /«a|b»}",
    "csi: {driver: a, volumeHandle: a, volumeAttributes: {a: «a|b»}}",
    `local: {path: /a}, ${affinity("«a|b»")}`,
  ].map(volume),
  ...["«|reclaimPolicy: Retain»", "parameters: {a: «a|b»}", "«|volumeBindingMode: WaitForFirstConsumer»"].map(
    storageClass,
  ),
  ...["Deployment", "DaemonSet", "StatefulSet", "ReplicaSet"].map((kind) =>
    writeWorkload(kind, { label: "«a|b»" }),
  ),
  ...[
    "serviceName: «a|b»",
    "«|podManagementPolicy: Parallel»",
    `volumeClaimTemplates: [{metadata: {name: a}, ${writeClaim("", "«1|2»Gi")}}]`,
    `volumeClaimTemplates: [{metadata: {name: a, labels: {chart: «a|b»}}, ${writeClaim()}}]`,
    `«|volumeClaimTemplates: [{metadata: {name: a}, ${writeClaim()}}]»`,
    `volumeClaimTemplates: [{metadata: {name: a}, ${writeClaim("«|storageClassName: usual»")}}]`,
  ].map(set),
  writeJob('args: ["echo $HOME «a|b»"]'),
  writeJob("«|imagePullPolicy: Always»"),
  writeJob("", "completions: «1|2»"),
  pod("args: [«a|b»]"),
  pod("resources: {requests: {cpu: «1|2»}}"),
  pod("", "tolerations: [«{key: a, operator: Exists}|»]"),
  ...[
    "«|clusterIP: None»",
    "clusterIP: 10.96.0.«20|21»",
    "clusterIP: «None|10.96.0.22»",
    "type: LoadBalancer, «|loadBalancerClass: a»",
    "type: LoadBalancer, «loadBalancerClass: a|»",
    "type: LoadBalancer, externalTrafficPolicy: Local, healthCheckNodePort: 3000«1|2»",
    "«clusterIP: None|type: LoadBalancer»",
    "«clusterIP: None|type: NodePort»",
  ].map(service),
  `${RBAC}/v1/RoleBinding roleRef: {kind: «Role|ClusterRole», name: a}`,
  `${RBAC}/v1/ClusterRoleBinding roleRef: {kind: ClusterRole, name: «a|b»}`,
  "v1/ConfigMap immutable: true, data: {a: «a|b»}",
  "v1/ConfigMap «immutable: true|»",
  "v1/Secret immutable: true, stringData: {a: «a|b»}",
  "v1/Secret stringData: {username: a}, «|type: kubernetes.io/basic-auth»",
  "v1/ResourceQuota spec: {scopes: [«BestEffort|Terminating»]}",
  "storage.k8s.io/v1/CSIDriver spec: {«|attachRequired: false»}",
  "storage.k8s.io/v1/VolumeAttributesClass driverName: a, parameters: {a: «a|b»}",
  "scheduling.k8s.io/v1/PriorityClass value: «1|2»",
  "node.k8s.io/v1/RuntimeClass handler: «a|b»",
  "networking.k8s.io/v1/IngressClass spec: {controller: example.com/«a|b»}",
  "discovery.k8s.io/v1/EndpointSlice addressType: IPv«4|6»",
  "resource.k8s.io/v1/ResourceClaim spec: {devices: {requests: [{name: a, exactly: {deviceClassName: «a|b»}}]}}",
  "resource.k8s.io/v1/ResourceClaimTemplate spec: {spec: {devices: {requests: [{name: a, exactly: {deviceClassName: «a|b»}}]}}}",
  definition("scope", version("v1", true), "«Namespaced|Cluster»"),
  definition("stored", version("v«1|2»", true)),
  ...["pool: «a|b»", "«|mode: b»", "id: «1|2»", "parts: [{name: a, slot: «1|2»}]"].map(
    (fields) => `rules.test/v1/Disk spec: {${fields}}`,
  ),
];

const ACCEPTED = [
  claim("", "«1|2»Gi"),
  claim("storageClassName: fixed", "«1Gi|1024Mi»"),
  ...[
    "«|storageClassName: usual»",
    "«|volumeMode: Filesystem»",
    "«|volumeName: a»",
    `«dataSourceRef: ${source("a")}|»`,
    `«dataSource: ${SNAPSHOT}|»`,
    `dataSource«|Ref»: ${SNAPSHOT}`,
  ].map((fields) => claim(fields)),
  ...[
    "nfs: {server: a, path: /a, «|readOnly: false»}, «|mountOptions: [hard], storageClassName: a, persistentVolumeReclaimPolicy: Delete»",
    `hostPath: {path: /a, «|type: ""»}, «|${affinity("a")}»`,
  ].map(volume),
  storageClass(
    "«|reclaimPolicy: Delete, volumeBindingMode: Immediate, parameters: {}, allowVolumeExpansion: true, mountOptions: [a]»",
  ),
  set(
    "«|podManagementPolicy: OrderedReady, replicas: 2, revisionHistoryLimit: 3, minReadySeconds: 1, volumeClaimTemplates: []»",
  ),
  set(
    `volumeClaimTemplates: [{«|apiVersion: v1, kind: PersistentVolumeClaim,» metadata: {name: a, «|annotations: {}»}, ${writeClaim("«|volumeMode: Filesystem»", "«1Gi|1024Mi»")}}]`,
  ),
  writeJob(
    "«|imagePullPolicy: IfNotPresent, resources: {}, env: []»",
    "«|backoffLimit: 1, completions: 1, completionMode: NonIndexed»",
  ),
  writeJob("resources: {requests: {cpu: «1|2»}}", "suspend: true"),
  writeJob("", "completionMode: Indexed, completions: «1|2», parallelism: «1|2»"),
  pod("", "«|activeDeadlineSeconds: 5, enableServiceLinks: true»"),
  ...[
    "«clusterIP: None|»",
    "«clusterIP: 10.96.0.23|»",
    "«|type: LoadBalancer, loadBalancerClass: a»",
    "«type: NodePort|»",
    "«type: ExternalName, externalName: a|clusterIP: None»",
    "selector: {a: «a|b»}",
  ].map(service),
  `${RBAC}/v1/RoleBinding roleRef: {kind: Role, name: a, «|apiGroup: ${RBAC}»}, subjects: [{kind: User, name: «a|b»}]`,
  "v1/ConfigMap data: {a: «a|b»}, «|immutable: true»",
  "v1/Secret immutable: true, «stringData: {a: a}|data: {a: YQ==}, type: Opaque»",
  "storage.k8s.io/v1/CSIDriver spec: {«|attachRequired: true, volumeLifecycleModes: [Persistent], fsGroupPolicy: File, podInfoOnMount: true»}",
  "scheduling.k8s.io/v1/PriorityClass value: 1, «|preemptionPolicy: PreemptLowerPriority»",
  "resource.k8s.io/v1/ResourceClaimTemplate spec: {spec: {devices: {requests: [{name: a, exactly: {deviceClassName: a, «|allocationMode: ExactCount, count: 1»}}]}}}",
  definition("served", `${version("v2", true)}, «${version("v1", false)}|»`),
  ...["size: «1|2»", "«|pool: a, mode: a»", "«pool: a|»", "parts: [{name: «a|b», slot: «1|2»}]"].map(
    (fields) => `rules.test/v1/Disk spec: {${fields}}`,
  ),
];

const Body = z.looseObject({
  apiVersion: z.string(),
  kind: z.string(),
  metadata: z.looseObject({ name: z.string(), namespace: z.string().default("default") }),
});
let server: ApiServer;
let count = 0;

async function apply(text: string, side: "before" | "after") {
  const object = Body.parse(readSide(text, side, `case-${count}`).body);
  await applyObjects(server.api, [object], { force: true });
  return { object, path: await new Resources(server.api).path(object) };
}

async function create(text: string): Promise<string> {
  count += 1;
  const { object, path } = await apply(text, "before");
  if (object.kind !== "PersistentVolumeClaim") return path;
  const body = { status: { phase: "Bound", capacity: selectMap(object, "spec.resources.requests") } };
  const bound = await server.api.call({
    method: "PATCH",
    path: `${path}/status`,
    body,
    contentType: "application/merge-patch+json",
  });
  expect(bound.status).toBe(200);
  return path;
}

beforeAll(async () => {
  server = await openApiServer();
  for (const text of SHARED) await create(text);
}, 120_000);
afterAll(() => server.close());

it.each(REFUSED)("predicts that the API server refuses %s", async (text) => {
  await create(text);
  await expect(apply(text, "after")).rejects.toMatchObject({
    details: { status: expect.toBeOneOf([403, 422]) },
  });
  expect(findRefusals(buildChange([...SHARED, text]))).toHaveLength(1);
});

it.each(ACCEPTED)("predicts that the API server accepts %s", async (text) => {
  await create(text);
  await apply(text, "after");
  expect(findRefusals(buildChange([...SHARED, text]))).toEqual([]);
});

it.each([
  {
    pod: "«|dnsPolicy: ClusterFirst, hostNetwork: false, securityContext: {}, terminationGracePeriodSeconds: 30, restartPolicy: Always»",
  },
  { container: "ports: [{containerPort: 80, «|protocol: TCP»}], resources: {limits: {cpu: «500m|0.5»}}" },
  {
    container:
      "livenessProbe: {httpGet: {port: 80, «|path: /, scheme: HTTP»}, «|periodSeconds: 10, timeoutSeconds: 1, failureThreshold: 3»}",
  },
  { container: "«|imagePullPolicy: Always»", image: "web" },
  { container: "«|imagePullPolicy: Always»" },
  { container: "env: [{name: «A|B»}, {name: «B|A»}]" },
  { pod: "«|enableServiceLinks: true»" },
])("predicts a restart only if the stored template changes: %j", async (parts) => {
  const text = writeWorkload("Deployment", parts);
  const path = await create(text);
  await apply(text, "after");
  const { generation } = selectMap((await server.api.call({ path })).body, "metadata");
  expect(listRestarts(buildChange([text]))).toHaveLength(Number(generation) - 1);
});
