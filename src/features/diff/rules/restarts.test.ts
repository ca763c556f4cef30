import { expect, it } from "vitest";
import { buildChange, RELEASE, writeWorkload } from "../../../../test/fixtures/diff-updates.ts";
import { listImageChanges, listRestarts } from "./restarts.ts";

const image = "web:«1|2»";
const listReasons = (...objects: string[]) => listRestarts(buildChange(objects)).map(({ reason }) => reason);

it.each([
  [
    writeWorkload("Deployment", { image, container: "env: [{name: A, value: hunter«1|2»}]" }),
    "image, env changed",
  ],
  [
    writeWorkload("DaemonSet", {
      container: "envFrom: [{configMapRef: {name: web-«2456789bcd|bcdfghkmt2»}}]",
    }),
    "ConfigMap web changed",
  ],
  [writeWorkload("Deployment", { container: 'env: [{name: A, value: "${«A|B»}"}]' }), "env changed"],
  [
    writeWorkload("Deployment", { image, pod: "volumes: 5", container: "env: [null, {value: 1}]" }),
    "image changed",
  ],
  [
    "apps/v1/Deployment spec: {template: {metadata: {annotations: {checksum/config: «a|b»}}}}",
    "annotation checksum/config changed",
  ],
  [writeWorkload("Deployment", { spec: "replicas: «1|0»" }), "it stops, because replicas is 0"],
  [
    `postgresql.cnpg.io/v1/Cluster spec: {imageName: "${image}"}`,
    "spec.imageName changed, so its operator replaces the pods",
  ],
  [
    "tuppr.home-operations.com/v1alpha1/TalosUpgrade spec: {talos: {version: v1.12.«1|2»}}",
    "the nodes that it selects restart for the upgrade v1.12.1 → v1.12.2",
  ],
  [
    "upgrade.cattle.io/v1/Plan metadata: {name: kubernetes}, spec: {version: v1.35.«1|2»}",
    "the control plane and the kubelets restart for Kubernetes v1.35.1 → v1.35.2",
  ],
])("explains the restart of %s", (object, reason) => {
  expect(listReasons(object)).toEqual([reason]);
});

it.each([
  writeWorkload("Deployment", { image, spec: "replicas: 0" }),
  writeWorkload("Deployment", { image, label: "«a|b»" }),
  writeWorkload("StatefulSet", { image, spec: "updateStrategy: {type: OnDelete}" }),
  `batch/v1/CronJob spec: {jobTemplate: {spec: {template: {spec: {containers: [{name: main, image: "${image}"}]}}}}}`,
])("lists only the image of %s", (object) => {
  expect(listReasons(object)).toEqual([]);
  expect(listImageChanges(buildChange([object]))).toMatchObject([
    { container: "main", from: "web:1", to: "web:2" },
  ]);
});

it.each([
  ['reloader.stakater.com/auto: "true"', "app", 1],
  ['reloader.stakater.com/auto: "true"', "other", 0],
  ['configmap.reloader.stakater.com/auto: "true"', "app", 0],
  ['secret.reloader.stakater.com/reload: "x, a.*"', "other", 1],
  ['reloader.stakater.com/search: "true"', "app", 0],
  ["", "app", 0],
])("follows Reloader's %j for a pod that uses %s", (annotation, name, count) => {
  const workload = writeWorkload("Deployment", { container: `envFrom: [{secretRef: {name: ${name}}}]` });
  expect(
    listReasons(`${workload}, metadata: {annotations: {${annotation}}}`, 'v1/Secret data: {a: "ENC[«a|b»]"}'),
  ).toHaveLength(count);
});

it("reads images from values only if the chart was not rendered", () => {
  const release = `${RELEASE} spec: {values: {web: {image: {repository: web, tag: «1|2»}, env: {image: hunter«1|2»}}}}`;
  expect(listImageChanges(buildChange([], release))).toMatchObject([
    { container: "web.image", from: "web:1", to: "web:2" },
  ]);
  expect(listImageChanges(buildChange([release, "v1/Secret stringData: {image: «a|b»}"], release))).toEqual(
    [],
  );
});
