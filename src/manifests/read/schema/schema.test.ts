import { describe, expect, it, test } from "vitest";
import { readYaml } from "../objects/manifest.ts";
import { diagnose } from "../../../../test/fixtures/examination/diagnose.ts";

function judged(yaml: string): string[] {
  return diagnose(readYaml(yaml, "a.yaml"))
    .filter(({ disease }) => disease === "refused-object")
    .map(({ severity, message }) => `${severity} ${message}`);
}

function deployment(template: string, spec = "selector: { matchLabels: { app: x } }"): string {
  return `apiVersion: apps/v1\nkind: Deployment\nmetadata: { name: x }\nspec:\n  ${spec}\n  template: ${template}\n`;
}

const container = (more: string) =>
  `{ metadata: { labels: { app: x } }, spec: { containers: [{ name: x, image: "x:1.2.3", ${more} }] } }`;

describe("a manifest that the API server rejects is critical", () => {
  it.each([
    [
      "a number where a text belongs",
      deployment(container("env: [{ name: PORT, value: 80 }]")),
      "env[0].value",
    ],
    ["a word that the field does not know", deployment(container("imagePullPolicy: always")), "IfNotPresent"],
    ["a list that is an object", deployment(container("ports: { containerPort: 80 }")), "a list"],
    [
      "a field that is missing",
      deployment(container("ports: [{ name: web }]")),
      "containerPort: is required",
    ],
    ["a quantity", deployment(container("resources: { limits: { memory: 2GB } }")), "2Gi"],
    [
      "a selector for other pods",
      deployment(container(""), "selector: { matchLabels: { app: other } }"),
      "app=other",
    ],
    [
      "a volume that is not there",
      deployment(container("volumeMounts: [{ name: data, mountPath: /d }]")),
      "volume data",
    ],
    [
      "text that is no base64",
      "apiVersion: v1\nkind: Secret\nmetadata: { name: x }\ndata: { key: p4ss-word }\n",
      "base64",
    ],
    [
      "an Ingress without rules",
      "apiVersion: networking.k8s.io/v1\nkind: Ingress\nmetadata: { name: x }\n",
      "rules",
    ],
  ])("%s", (_, yaml, words) => {
    const [first, ...others] = judged(yaml);
    expect(others).toEqual([]);
    expect(first).toMatch(/^critical /);
    expect(first).toContain(words);
  });
});

describe("a field that the API server drops is a warning with its path", () => {
  it.each([
    [
      deployment(container("hostNetwork: true")),
      "spec.template.spec.containers[0].hostNetwork: unknown field; it belongs in spec.template.spec",
    ],
    [deployment(container("prots: []")), "prots: unknown field; did you mean ports?"],
    [
      "apiVersion: v1\nkind: Service\nmetadata: { name: x }\nspec: { ports: [{ port: 80 }] }\nselector: { app: x }\n",
      "selector: unknown field; it belongs in spec",
    ],
  ])("%s", (yaml, words) => {
    const [first, ...others] = judged(yaml);
    expect(others).toEqual([]);
    expect(first).toMatch(/^warning /);
    expect(first).toContain(words);
  });
});

test("variables, SOPS values and unknown kinds are accepted", () => {
  expect(judged(deployment(container('ports: [{ containerPort: "${PORT}" }]')))).toEqual([]);
  expect(
    judged(
      'apiVersion: v1\nkind: Secret\nmetadata: { name: x }\ndata: { key: "ENC[AES256_GCM,data:x]" }\nsops: { version: 3.9.0 }\n',
    ),
  ).toEqual([]);
  expect(judged("apiVersion: example.org/v1\nkind: Deployment\nmetadata: { name: x }\nspec: 3\n")).toEqual(
    [],
  );
});

test("a finding never quotes the values of a Secret", () => {
  const yaml =
    "apiVersion: v1\nkind: Secret\nmetadata: { name: x }\ndata: { key: hunter-2 }\nstringData: { pin: 4711 }\n";
  const [first] = diagnose(readYaml(yaml, "a.yaml"));
  expect(first?.evidence).toHaveLength(2);
  expect(JSON.stringify(first)).not.toMatch(/hunter|4711/);
});

test("a removed apiVersion is reported with its replacement", () => {
  expect(judged("apiVersion: batch/v1beta1\nkind: CronJob\nmetadata: { name: x }\n")).toEqual([
    expect.stringMatching(/^warning .*it is in batch\/v1$/),
  ]);
});
