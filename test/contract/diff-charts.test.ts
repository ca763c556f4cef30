import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { ChartBuilder } from "../../src/manifests/read/charts/archive.ts";
import { readChartFile } from "../../src/manifests/read/charts/local-chart.ts";
import { SourceFiles } from "../../src/manifests/read/repository/source-files.ts";
import {
  CONFIG_MAP,
  createChart,
  createChartFile,
  createObject,
  ECHO,
  openCharts,
  selectChart,
} from "../fixtures/charts.ts";
import { writeFolder } from "../fixtures/doctor-files.ts";

const ENCRYPTED = "ENC[AES256_GCM,data:abc,type:str]";
const FROM_SECRET = { valuesFrom: [{ kind: "Secret", name: "s" }] };
const withData = (...lines: string[]) => createChart(`${CONFIG_MAP}  ${lines.join("\n  ")}`);
const createHook = (hook: string) =>
  `{apiVersion: v1, kind: Pod, metadata: {name: ${hook}, annotations: {helm.sh/hook: ${hook}}}}`;

test("separates objects, hooks, and CRDs, and applies post-renderers in order", async () => {
  const crd =
    "---\n# Source: x/templates/a.yaml\n{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: a}}\n";
  const files = createChart([ECHO, createHook("test"), createHook("pre-upgrade")].join("\n---\n"), {
    "crds/a.yaml": crd + crd,
  });
  const postRenderers = [
    { op: "add", path: "/data/a", value: "on" },
    { op: "move", from: "/data/a", path: "/data/b" },
  ].map((step) => ({
    kustomize: { patches: [{ target: { kind: "ConfigMap" }, patch: JSON.stringify([step]) }] },
  }));
  expect(
    await openCharts().render(files, { postRenderers, commonMetadata: { labels: { a: "b" } } }),
  ).toMatchObject({
    chartName: "app",
    objects: [{ metadata: { namespace: "web", labels: { a: "b" } }, data: { b: "on" } }],
    hooks: [{ metadata: { name: "pre-upgrade" } }],
    crds: [{ metadata: { name: "a" } }, { metadata: { name: "a" } }],
  });
});

test("merges values in Flux's order", async () => {
  const { describe, readValues } = openCharts();
  const files = { ...createChart(ECHO, { "values.yaml": "replaced: 1" }), "own.yaml": "{a: file, b: file}" };
  const valuesFrom = [
    { kind: "ConfigMap", name: "c" },
    { kind: "ConfigMap", name: "absent", optional: true },
    { kind: "Secret", name: "s", valuesKey: "k", targetPath: String.raw`d.e\.f[0]` },
  ];
  const release = await describe(
    files,
    { ...selectChart({ valuesFiles: ["own.yaml"] }), valuesFrom, values: { c: "inline" } },
    [
      createObject("ConfigMap", "c", { data: { "values.yaml": "{b: map, c: map}" } }),
      createObject("Secret", "s", { data: { k: btoa("12345") } }),
    ],
  );
  expect(await readValues(release)).toEqual({ a: "file", b: "map", c: "inline", d: { "e.f": [12345] } });
  expect(release.secrets).toEqual(["12345"]);
});

test("merges values in Argo CD's order", async () => {
  const { charts, readValues } = openCharts();
  const root = writeFolder({
    ...createChart(ECHO, { "own.yaml": "{a: own, b: own}" }),
    "ref.yaml": "{b: ref, c: ref}",
  });
  const helm = {
    valueFiles: ["own.yaml", "$values/ref.yaml", "absent.yaml"],
    ignoreMissingValueFiles: true,
    values: "replaced: 1",
    valuesObject: { c: "object", d: "object" },
    parameters: [
      { name: "d", value: "true" },
      { name: "e", value: "1", forceString: true },
      { name: "f", value: "$ARGOCD_APP_NAME" },
    ],
  };
  const application = { body: createObject("Application", "blog", {}), file: "", line: 1, formerly: [] };
  const release = await charts.describe(
    { kind: "argo", application, source: { path: "charts/app", helm } },
    new SourceFiles(".", root),
  );
  expect(await readValues(release)).toEqual({ a: "own", b: "ref", c: "object", d: true, e: "1", f: "blog" });
});

test.each([
  ["override", { a: "inline", b: "file" }],
  ["merge", { a: "file", b: "file" }],
  ["replace", { a: "inline" }],
])("follows kustomize's valuesMerge: %s", async (valuesMerge, expected) => {
  const { charts, readValues } = openCharts();
  const folder = writeFolder({ ...createChart(), "a.yaml": "{a: file, b: file}", "c.yaml": "c: more" });
  const entry = {
    name: "app",
    valuesMerge,
    valuesFile: "a.yaml",
    additionalValuesFiles: ["c.yaml"],
    valuesInline: { a: "inline" },
  };
  const release = await charts.describe(
    { kind: "kustomize", entry, globals: {}, folder },
    new SourceFiles(".", folder),
  );
  expect(await readValues(release)).toEqual({ ...expected, c: "more" });
});

test("renders and packages dependencies without writing to the repository", async () => {
  const { charts, describe } = openCharts();
  const dependencies = ["one", "two"].map((alias) => ({
    name: "lib",
    alias,
    version: "1.x",
    repository: "file://../lib",
  }));
  const root = writeFolder({
    ...createChart("", { "Chart.yaml": createChartFile("app", { dependencies }) }),
    ...createChart(`${CONFIG_MAP}  a: {{ .Chart.Name }}`, {}, "lib"),
  });
  const paths = readdirSync(root, { recursive: true });
  const release = await describe(root, selectChart({ reconcileStrategy: "Revision" }));
  expect(await charts.render(release)).toMatchObject({
    objects: [{ data: { a: "one" } }, { data: { a: "two" } }],
  });
  const files = await new ChartBuilder().addArchive(readFileSync(await charts.packageChart(release)));
  expect(readChartFile(files)["version"]).toMatch(/^1\.0\.0\+\w{12}$/);
  expect(files.size).toBe(4);
  expect(readdirSync(root, { recursive: true })).toEqual(paths);
});

test("passes capabilities, and makes random values and the time stable", async () => {
  const files = withData(
    'a: {{ .Capabilities.KubeVersion }} {{ .Capabilities.APIVersions.Has "monitoring.coreos.com/v1/ServiceMonitor" }}',
    "b: job-{{ randAlpha 12 }}",
    "c: {{ randAscii 20 | b64enc }}",
    'd: now {{ "now" }} {{ now.Year }} {{ randInt 1 3 }}',
  );
  expect(await openCharts({ kubernetesVersion: "v1.34.4" }).render(files)).toMatchObject({
    objects: [{ data: { a: "v1.34.4 true", b: "job-xxxx", c: "xxxx", d: "now now 2000 1" } }],
  });
});

test.each([true, false])("doubts a chart only if it calls lookup: %s", async (asks) => {
  const files = withData('a: x{{ if .Values.asks }}{{ (lookup "v1" "Secret" "a" "b").data }}{{ end }}');
  expect(await openCharts().render(files, { values: { asks } })).toHaveProperty(
    "doubts.length",
    Number(asks),
  );
});

test.each([
  [{ values: { port: "http" } }, { isRejected: true }],
  [{ values: { port: "${PORT}", typo: 1 } }, { isRejected: true }],
  [{ values: { port: "${PORT}" } }, { lacksValues: false }],
  [{ values: { port: ENCRYPTED } }, { lacksValues: true }],
  [FROM_SECRET, { lacksValues: true }],
])("a schema rejects only what castle knows: %j", async (spec, expected) => {
  const schema = {
    required: ["port"],
    additionalProperties: false,
    properties: { port: { type: "integer" } },
  };
  expect(
    await openCharts().render(
      createChart(ECHO, {
        "values.schema.json": JSON.stringify({ $ref: "#/$defs/schema", $defs: { schema } }),
      }),
      spec,
    ),
  ).toMatchObject(expected);
});

test("follows a schema's references within the chart", async () => {
  const { render } = openCharts();
  const files = createChart(ECHO, {
    "values.schema.json": JSON.stringify({ properties: { port: { $ref: "schemas/a.json#/port" } } }),
    "schemas/a.json": JSON.stringify({ port: { $ref: "#/number" }, number: { type: "integer" } }),
  });
  expect(await render(files, { values: { port: 80 } })).toHaveProperty("objects");
  expect(await render(files, { values: { port: "http" } })).toMatchObject({ isRejected: true });
});

test("does not follow a schema's reference to a file", async () => {
  const $ref = encodeURI(`file://${writeFolder({ "a.json": "false" })}/a.json`);
  expect(
    await openCharts().render(createChart(ECHO, { "values.schema.json": JSON.stringify({ $ref }) })),
  ).toHaveProperty("objects");
});

test("shows a chart's error, unless it may contain a Secret's value", async () => {
  const { render } = openCharts();
  const files = createChart('{{ required "set a" .Values.a | upper | fail }}');
  expect(await render(files)).toEqual({ failure: expect.stringContaining("set a"), isRejected: true });
  expect(await render(files, FROM_SECRET)).toMatchObject({ isRejected: false });
  const failure = JSON.stringify(
    await render(files, FROM_SECRET, [
      createObject("Secret", "s", { stringData: { "values.yaml": "a: hunter2" } }),
    ]),
  );
  expect(failure).toContain("app/templates/all.yaml:1");
  expect(failure).not.toMatch(/hunter2/i);
});

test.each([
  ["did not finish", "{{ range until 99999 }}{{ range until 99999 }}{{ end }}{{ end }}", { timeout: 500 }],
  ["memory", '{{ repeat 2000000000 "x" | len }}', {}],
])("stops a chart at a limit: %s", async (text, template, settings) => {
  expect(await openCharts(settings).render(createChart(template))).toEqual({
    failure: expect.stringContaining(text),
    isRejected: false,
  });
});
