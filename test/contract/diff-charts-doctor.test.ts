import { expect, test } from "vitest";
import { stringify } from "yaml";
import { readPath } from "../../src/manifests/read/repository/read.ts";
import { createChart, createObject, createRelease, openCharts } from "../fixtures/charts.ts";
import { writeFolder } from "../fixtures/doctor-files.ts";
import { diagnose } from "../fixtures/examination/diagnose.ts";

const CHART = createChart(`apiVersion: v1
kind: Pod
metadata: {name: app}
spec: {containers: [{name: app, image: '{{ required "set name" .Values.name }}:{{ (.Values.image).tag | default "latest" }}'}]}`);
const values = { name: "private-name" };
const valuesFrom = [{ kind: "Secret", name: "s" }];

async function check(objects: readonly object[], file = "app.yaml", chart = CHART) {
  const { charts, kustomize } = openCharts();
  const root = writeFolder({ ...chart, [file]: objects.map((one) => stringify(one)).join("---\n") });
  const read = await readPath(".", root, kustomize, charts);
  return { found: [...read.diagnoses, ...read.charts.flatMap(diagnose)], unseen: read.unseen };
}

test.each([
  ["flux.yaml", createRelease({ values })],
  ["kustomization.yaml", { helmCharts: [{ name: "app", releaseName: "blog", valuesInline: values }] }],
  [
    "argo.yaml",
    createObject("Application", "app", {
      apiVersion: "argoproj.io/v1alpha1",
      spec: {
        source: { path: "charts/app", helm: { valuesObject: values } },
        destination: { namespace: "web" },
      },
    }),
  ],
])("a finding in a chart points at the values in %s", async (file, object) => {
  expect(await check([object], file)).toMatchObject({
    found: [
      {
        disease: "static-tag",
        command: expect.stringContaining(file),
        fix: expect.stringContaining("release's values"),
      },
    ],
    unseen: [],
  });
});

test("a finding in the values is not repeated for the object", async () => {
  const { found } = await check([createRelease({ values: { ...values, image: { tag: "latest" } } })]);
  expect(found).toMatchObject([{ object: "Helm values, image" }]);
});

test("kustomize can set the namespace of a chart with a long CRD", async () => {
  const crd = createObject("CustomResourceDefinition", "a.example.com", {
    apiVersion: "apiextensions.k8s.io/v1",
    spec: { versions: [{ deprecationWarning: "x".repeat(6000) }] },
  });
  const kustomization = { namespace: "web", helmCharts: [{ name: "app" }] };
  expect(await check([kustomization], "kustomization.yaml", createChart(stringify(crd)))).toEqual({
    found: [],
    unseen: [],
  });
});

test("a finding hides a Secret's values", async () => {
  const { found } = await check([
    createRelease({ valuesFrom }),
    createObject("Secret", "s", { stringData: { "values.yaml": stringify(values) } }),
  ]);
  expect(found).toHaveLength(1);
  expect(JSON.stringify(found)).not.toContain(values.name);
});

test("rejected values are a finding, and unknown values are only named", async () => {
  expect((await check([createRelease()])).found).toMatchObject([
    { disease: "helm-release", object: "HelmRelease web/app" },
  ]);
  expect(await check([createRelease({ values, valuesFrom })])).toEqual({
    found: [],
    unseen: [
      "app.yaml:1: Helm chart app was not checked: some of its values are encrypted or not in the files",
    ],
  });
});

test("a Service that the chart lacks is missing, unless an operator may create it", async () => {
  const objects = [
    createRelease({ values: { ...values, image: { tag: "1.2.3" } } }),
    createObject("Ingress", "app", {
      apiVersion: "networking.k8s.io/v1",
      spec: { defaultBackend: { service: { name: "app", port: { number: 80 } } } },
    }),
  ];
  expect((await check(objects)).found).toMatchObject([{ disease: "ingress-port" }]);
  expect(
    (await check([...objects, createObject("Blog", "app", { apiVersion: "example.com/v1" })])).found,
  ).toEqual([]);
});
