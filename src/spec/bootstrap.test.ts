// oxlint-disable no-template-curly-in-string -- placeholders are the subject
import { expect, test } from "vitest";
import { Secret } from "../support/secret.ts";
import { parseSpec } from "./parse.ts";
import { provideValues } from "./values.ts";

const chart = { name: "argo-cd", repository: "https://charts.example", version: "9.0.0" };
const object = (kind: string, data: object) => ({ apiVersion: "v1", kind, metadata: { name: "a" }, data });

function parse(spec: object, file = "") {
  const files = new Map(provideValues(new Map([["KEY", new Secret("hunter2")]])));
  files.set("a.yaml", { bytes: Buffer.from(file), text: new Secret(file), encrypted: false });
  const parsed = parseSpec(
    JSON.stringify({ castle: "home", hypervisor: "lab", ...spec }),
    "castle.yaml",
    files,
  );
  if ("problems" in parsed) throw new Error(parsed.problems[0].message);
  return parsed.castle;
}

test("with flannel, network.bootstrap is the first entry of the list", () => {
  const manifests = [object("ConfigMap", {})];
  const { network, bootstrap } = parse({
    network: { bootstrap: { chart, manifests } },
    bootstrap: [{ manifests }],
  });
  expect(network.bootstrap).toBeUndefined();
  expect(bootstrap).toMatchObject([
    { chart: { release: "argo-cd", namespace: "argo-cd" }, manifests },
    { manifests },
  ]);
});

test("a Secret takes values and files", () => {
  const secret = { name: "git", namespace: "argocd", stringData: { a: "x\n${KEY}", b: "@a.yaml" } };
  expect(parse({ bootstrap: [{ secret }] }, "${KEY}").bootstrap).toMatchObject([
    {
      manifests: [
        { kind: "Secret", metadata: { namespace: "argocd" }, stringData: { a: "x\nhunter2", b: "${KEY}" } },
      ],
    },
  ]);
});

test("chart values take variables outside of scripts, and then count as encrypted", () => {
  const scripts = { args: ["${A}"], script: "echo\n${B}" };
  expect(
    parse({ bootstrap: [{ chart: { ...chart, values: { token: "${KEY}", ...scripts } } }] }).bootstrap,
  ).toMatchObject([{ chart: { values: { token: "hunter2", ...scripts }, encrypted: true } }]);
});

test("in a file, only Secrets take variables", () => {
  const data = { a: "${KEY}", b: "${secret:KEY}" };
  const file = ["ConfigMap", "Secret"].map((kind) => JSON.stringify(object(kind, data))).join("\n---\n");
  expect(parse({ bootstrap: [{ manifests: ["@a.yaml"] }] }, file).bootstrap?.[0]?.manifests).toMatchObject([
    { data: { a: "${KEY}", b: "hunter2" } },
    { data: { a: "hunter2", b: "hunter2" } },
  ]);
});

test("a pod network keeps its variables", () => {
  const manifests = [object("ConfigMap", { a: "${OTHER}" })];
  const bootstrap = { manifests, chart: { ...chart, values: { a: "${OTHER}" } } };
  expect(parse({ network: { cni: "none", bootstrap } }).network.bootstrap).toMatchObject(bootstrap);
});

test.each([
  [[{}], "exactly one of"],
  [[{ chart, manifests: ["@a.yaml"] }], "exactly one of"],
  [[{ chart: { name: "a" } }], "bootstrap[0].chart needs either"],
  [[{ chart }, { chart }], "release argo-cd/argo-cd twice"],
  [[{ manifests: [{ kind: "A" }] }], "not a Kubernetes object"],
])("the list %j is refused", (bootstrap, message) => {
  expect(() => parse({ bootstrap })).toThrow(message);
});
