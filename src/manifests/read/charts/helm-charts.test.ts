import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  createChart,
  createChartFile,
  createObject,
  ECHO,
  openCharts,
  selectChart,
} from "../../../../test/fixtures/charts.ts";
import { writeFolder } from "../../../../test/fixtures/doctor-files.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { hideValues } from "../../../clients/kubernetes/helm.ts";
import { SourceFiles } from "../repository/source-files.ts";
import { ChartBuilder, packChart } from "./archive.ts";

const failure = (text: string) => ({ failure: expect.stringContaining(text), isRejected: false });
const dependOn = (repository: string) =>
  createChart(ECHO, {
    "Chart.yaml": createChartFile("app", { dependencies: [{ name: "lib", repository }] }),
  });

test.each([
  [{}, { name: "app", namespace: "web" }],
  [{ targetNamespace: "db" }, { name: "db-app", namespace: "db", storageNamespace: "web" }],
  [
    { targetNamespace: "db", releaseName: "x", storageNamespace: "y" },
    { name: "x", storageNamespace: "y" },
  ],
  [{ releaseName: "a".repeat(54) }, { name: expect.stringMatching(/^a{40}-[\da-f]{12}$/) }],
])("names the release of %j as Flux does", async (spec, expected) => {
  expect(await openCharts().describe(createChart(), spec)).toMatchObject(expected);
});

test("the key follows dependencies, but not the checkout, the interval, or ignored files", async () => {
  const { describe } = openCharts();
  const files = { ...dependOn("file://../lib"), ...createChart("", { ".helmignore": "*.md" }, "lib") };
  const { key } = await describe(files);
  expect((await describe({ ...files, "charts/lib/a.md": "" }, { interval: "5m" })).key).toBe(key);
  expect((await describe({ ...files, "charts/lib/values.yaml": "a: 1" })).key).not.toBe(key);
});

test("the key follows a chart whose dependency is missing", async () => {
  const { describe } = openCharts();
  const files = dependOn("file://../lib");
  expect((await describe({ ...files, "charts/app/values.yaml": "a: 1" })).key).not.toBe(
    (await describe(files)).key,
  );
});

test.each([undefined, "password"])(
  "the key follows ciphertext with the targetPath %s",
  async (targetPath) => {
    const releases = ["a", "b"].flatMap((data) =>
      [
        createObject("Secret", "s", { data: { "values.yaml": `ENC[AES256_GCM,data:${data},type:str]` } }),
        createObject("SealedSecret", "s", { spec: { encryptedData: { "values.yaml": data } } }),
      ].map((secret) =>
        openCharts().describe({}, { valuesFrom: [{ kind: "Secret", name: "s", targetPath }] }, [secret]),
      ),
    );
    expect(new Set((await Promise.all(releases)).map(({ key }) => key)).size).toBe(4);
  },
);

test.each([
  [{ url: "https://git.example/me/home", ref: { branch: "main" } }, "1.0.0"],
  [{ url: "https://git.example/me/home", ref: { tag: "v1" } }, undefined],
  [{ url: "https://git.example/other/app" }, undefined],
])("takes a chart of %j from these files only if they are that revision", async (spec, version) => {
  const sources = [
    createObject("GitRepository", "flux-system", { spec: { url: "ssh://git@git.example/me/home.git" } }),
    createObject("GitRepository", "charts", { spec }),
  ];
  const chart = selectChart({ sourceRef: { kind: "GitRepository", name: "charts" } });
  expect((await openCharts().describe(createChart(), chart, sources)).version).toBe(version);
});

test("identifies the ciphertext of an Application's values files", async () => {
  const application = { body: {}, file: "", line: 1, formerly: [] };
  const source = { path: ".", helm: { valueFiles: ["secrets://a.yaml"] } };
  const releases = ["x", "ENC[AES256_GCM,data:a]", "ENC[AES256_GCM,data:b]"].map((value) => {
    const files = new SourceFiles(".", writeFolder({ "a.yaml": `a: ${value}` }));
    return openCharts().charts.describe({ kind: "argo", application, source }, files);
  });
  const [plain, one, other] = (await Promise.all(releases)).map(({ hidden }) => hidden);
  expect(plain).toBeUndefined();
  expect(one).not.toBe(other);
});

test("hides a value that contains another, in any case", () => {
  expect(hideValues("is ADMIN+(PASS", ["admin", "admin+(pass"])).toBe("is ***");
});

test("reads nothing outside the repository", async () => {
  const { render } = openCharts();
  const outside = join(writeFolder(createChart()), "charts/app");
  const linked = writeFolder(createChart());
  symlinkSync(outside, join(linked, "charts/app/files"));
  const results = await Promise.all([
    render(linked),
    render(dependOn(`file://${outside}`)),
    render(createChart(), selectChart({ valuesFiles: ["../values.yaml"] })),
    render({ ...createChart(), ".git/config": "a: 1" }, selectChart({ valuesFiles: [".git/config"] })),
  ]);
  for (const result of results) expect(result).toEqual(failure("leads out of the repository"));
});

test("fails on a cycle, a name that looks like an option, and a missing Helm", async () => {
  const { render } = openCharts({
    env: { PATH: writeFolder({}) },
    provideHelm: () => Promise.reject(new CastleError("parts/missing", { message: "missing" })),
  });
  expect(await render(dependOn("file://."))).toEqual(failure("cycle"));
  expect(await render(createChart(), { releaseName: "--help" })).toEqual(failure("invalid"));
  expect(await render(createChart())).toEqual(failure("castle parts build helm"));
});

test("an archive keeps long paths, and cannot name files above it", async () => {
  const files = new Map(
    [`${"a".repeat(90)}/${"b".repeat(90)}`, "c".repeat(200)].map((path) => [path, Buffer.from(path)]),
  );
  expect(await new ChartBuilder().addArchive(packChart(files))).toEqual(files);
  await expect(new ChartBuilder().addArchive(packChart(new Map([["../a", Buffer.of()]])))).rejects.toThrow(
    "invalid path",
  );
});
