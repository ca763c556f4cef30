import { once } from "node:events";
import { createServer } from "node:net";
import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { z } from "zod";
import { type Files, checkFiles } from "../fixtures/doctor-files.ts";
import { part } from "../fixtures/parts.ts";

let kubectl: string;
beforeAll(async () => {
  kubectl = await part("kubectl");
});

const MAIL = `apiVersion: apps/v1
kind: StatefulSet
metadata: {name: mail}
spec:
  serviceName: mail
  replicas: 1
  selector: {matchLabels: {app: mail}}
  template:
    metadata: {labels: {app: mail}}
    spec: {containers: [{name: mail, image: "mail:3.1.4", ports: [{name: smtp, containerPort: 2525}]}]}
---
apiVersion: v1
kind: Service
metadata: {name: mail}
spec: {selector: {app: mail}, ports: [{port: 25, targetPort: smtp}]}
`;
const BASE = { "base/kustomization.yaml": "resources: [mail.yaml]", "base/mail.yaml": MAIL };
const EXTRA = "  - extra.yaml";
const head = (kind: string, name: string) => `apiVersion: v1\nkind: ${kind}\nmetadata: {name: ${name}}\n`;
const plugin = (kind: string, rest: string) =>
  `{apiVersion: builtin, kind: ${kind}, metadata: {name: a}, ${rest}}`;
const edit = (line: number, file = "prod/kustomization.yaml") => `\${EDITOR:-vi} +${line} ${file}`;

/** An overlay between a base and a parent. `fields` starts at line 3. */
const overlay = (fields: string, extra = ""): Files => ({
  ...BASE,
  "kustomization.yaml": "resources: [prod]\ncommonAnnotations: {team: post}",
  "prod/kustomization.yaml": `resources:\n  - ../base\n${fields}`,
  "prod/extra.yaml": extra,
  "part/kustomization.yaml": "kind: Component\nreplicas: [{name: absent, count: 2}]",
});
const check = (files: Files) => checkFiles(files, [kubectl]);

describe("kustomize's error is reported at its file and line", () => {
  it.each([
    ["components: [../base]", "", edit(3), /^expected kind 'Component' for path 'base'/],
    ["  - ../part", "", edit(3), /^expected kind != 'Component'/],
    ["components: [../part]", "", edit(2, "part/kustomization.yaml"), /^resource with name absent/],
    ["  - ../base/mail.yaml", "", edit(3), /already registered id/],
    ["commonLabels: {tier: 2}", "", edit(3), /^invalid Kustomization.*cannot unmarshal number/],
    ["images:\n  - name: mail\n    tag: v2", "", edit(5), /unknown field "tag"/],
    [
      "secretGenerator:\n  - {name: a}\n  - {name: b, behavior: replace}",
      "",
      edit(5),
      /Secret b does not exist/,
    ],
    ["patches: [{path: extra.yaml}]", "- {op: remove, path: /spec}", edit(3), /must specify a target/],
    ["patches: [{path: extra.yaml}]", head("Service", "post"), edit(3), /no matches for Id Service/],
    [
      "replacements: [{path: extra.yaml}]",
      "{source: {kind: Service}, targets: [{select: {kind: Service}, fieldPaths: [spec.x]}]}",
      edit(3),
      /unable to find field "spec.x"/,
    ],
    [
      EXTRA,
      `${head("ConfigMap", "a")}data:\n  b: c\n  b: d`,
      edit(6, "prod/extra.yaml"),
      /"b" already defined/,
    ],
    [EXTRA, `${head("ConfigMap", "a")}---\nkind: Pod`, edit(5, "prod/extra.yaml"), /missing metadata.name/],
    ["\tnamespace: a", "", edit(3), /yaml: line/],
  ])("%j %j", async (fields, extra, command, message) => {
    expect((await check(overlay(fields, extra))).diagnoses).toMatchObject([
      { disease: "kustomize-build", severity: "critical", command, message: expect.stringMatching(message) },
    ]);
  });
});

describe("a valid build has no findings, with kustomize or with the fallback", () => {
  it.each([
    ["NAMESUFFIX: -eu", ""],
    [
      EXTRA,
      '{apiVersion: v1, kind: Pod, metadata: {name: a, annotations: {config.kubernetes.io/local-config: "true"}}}',
    ],
    [
      `patches:\n  - {path: extra.yaml, target: {kind: Service}, options: {allowNameChange: true}}\n  - patch: ${JSON.stringify(head("Service", "post"))}`,
      head("Service", "post"),
    ],
    [
      "configMapGenerator: [{name: a, literals: [N=4]}]\nreplacements: [{path: extra.yaml}]",
      "{source: {name: a, fieldPath: data.N}, targets: [{select: {kind: StatefulSet}, fieldPaths: [spec.replicas]}]}",
    ],
    [
      "images: [{name: mail, newTag: latest}]\ntransformers: [extra.yaml]",
      plugin("ImageTagTransformer", "imageTag: {name: mail, newTag: 4.0.0}"),
    ],
    [
      "generators: [extra.yaml]",
      "{apiVersion: viaduct.ai/v1, kind: ksops, metadata: {name: a}, files: [a.yaml]}",
    ],
    [
      "helmCharts: [{name: a}]\nreplicas: [{name: a, count: 2}]\npatches: [{path: extra.yaml}]",
      head("Service", "a"),
    ],
    [EXTRA, "\0GITCRYPT\0"],
    ["secretGenerator: [{name: a, envs: [extra.yaml]}]", '{\n"data": "ENC[AES256_GCM,data:AA==]"\n}'],
  ])("%j", async (fields, extra) => {
    const real = await check(overlay(fields, extra));
    expect(real).toMatchObject({ diagnoses: [], unread: [] });
    expect(real.manifests.find(({ kind }) => kind === "Service")?.origin).toBe("base/mail.yaml:12");
    expect(await checkFiles(overlay(fields, extra), [])).toMatchObject({ diagnoses: [], unread: [] });
  });
});

it("follows custom name references, and creates selectors", async () => {
  const { manifests } = await check({
    ...overlay(
      `${EXTRA}\nnameSuffix: -eu\nconfigurations: [names.yaml]\nlabels: [{pairs: {a: b}, includeSelectors: true}]`,
      `${head("Service", "relay")}---\n{apiVersion: a.test/v1, kind: Relay, metadata: {name: a}, to: relay}`,
    ),
    "prod/names.yaml": "nameReference: [{kind: Service, fieldSpecs: [{kind: Relay, path: to}]}]",
  });
  expect(manifests.find(({ kind }) => kind === "Relay")?.body).toMatchObject({ to: "relay-eu" });
  expect(manifests.find(({ name }) => name === "relay-eu")?.body).toMatchObject({
    spec: { selector: { a: "b" } },
  });
});

it.each([
  ["patches: [{path: extra.yaml}]", edit(7, "prod/extra.yaml")],
  ["images: [{name: mail, newTag: latest}]", edit(3)],
  [
    "patches:\n  - target: {kind: StatefulSet}\n    patch: |\n      - op: add\n        path: /spec/replicas\n        value: two",
    edit(8),
  ],
])("a finding points to the patch that sets the value: %j", async (fields, command) => {
  const patch = `${head("Service", "mail")}spec:\n  ports:\n    - port: 25\n      targetPort: imap`;
  expect((await check(overlay(fields, patch))).diagnoses).toMatchObject([{ command }]);
});

it.each([
  ["secretGenerator: [{name: a, literals: [A=hunter2, hunter3]}]", ""],
  ["secretGenerator: [{name: a, files: [A=hunter2]}]", ""],
  ["secretGenerator: [{name: a, literals: [A=hunter2, A=hunter3]}]", ""],
  [EXTRA, "kind: Secret\nstringData: {a: hunter2}"],
  [EXTRA, "hunter2"],
  [EXTRA, `${head("Secret", "a")}stringData:\n  a: *hunter2`],
  [EXTRA, `${head("Secret", "a")}stringData:\n  a: {{ hunter2 }}`],
  [EXTRA, `${head("Secret", "a")}stringData:\n  a: !!int hunter2`],
  [EXTRA, `${head("Secret", "a")}stringData: {1: hunter2}`],
  ["patches: [{patch: '[{op: add, path: /spec/password, value: hunter2}]'}]", ""],
  ["patches: [{patch: 'stringData: {a: hunter2'}]", ""],
  ["patchesStrategicMerge: ['{stringData: {a: hunter2}}']", ""],
  ["patchesJson6902: [{target: {name: mail}, patch: 'a: hunter2'}]", ""],
  ["generators: [extra.yaml]", "{apiVersion: builtin, kind: SecretGenerator, literals: [A=hunter2]}"],
  [
    `${EXTRA}\nreplacements: [{source: {name: a, fieldPath: stringData.a, options: {delimiter: /, index: 3}}, targets: [{select: {name: a}}]}]`,
    `${head("Secret", "a")}stringData: {a: hunter2}`,
  ],
])("an error shows no secret value: %j %j", async (fields, extra) => {
  const { diagnoses, unread, unseen } = await check(overlay(fields, extra));
  expect(diagnoses[0]?.disease).toBe("kustomize-build");
  expect(JSON.stringify([diagnoses, unread, unseen])).not.toContain("hunter");
});

it("contacts no URL, in any field", async () => {
  let connections = 0;
  const server = createServer((socket) => {
    connections += 1;
    socket.destroy();
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const url = `"http://me:hunter2@127.0.0.1:${z.object({ port: z.number() }).parse(server.address()).port}/a/b"`;
  const fields = [
    ...[
      "Bases",
      "components",
      "crds",
      "configurations",
      "generators",
      "validators",
      "patchesStrategicMerge",
    ].map((field) => `${field}: [${url}]`),
    ...["patches", "patchesJson6902", "replacements"].map((field) => `${field}: [{PATH: ${url}}]`),
    `openapi: {path: ${url}}`,
    `configMapGenerator: [{name: a, files: [${url.replace("http", "a=http")}]}]`,
    `secretGenerator: [{name: a, envs: [${url}]}]`,
    `transformers:\n  - '${plugin("PatchTransformer", `path: ${url}`)}'`,
    "  - extra.yaml",
  ];
  const extra = plugin("ReplacementTransformer", `replacements: [{path: ${url}}]`);
  const { diagnoses, unread, unseen } = await check(overlay(fields.join("\n"), extra));
  expect({ connections, diagnoses, unread }).toEqual({ connections: 0, diagnoses: [], unread: [] });
  expect(unseen.filter((line) => /remote \w+ http:\/\/127.* was not checked/.test(line))).toHaveLength(
    fields.length,
  );
});

const flux = (spec: string) => ({
  "cluster/mail.yaml": `apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: mail, namespace: flux-system}
spec:
  interval: 1h
  prune: true
  sourceRef: {kind: GitRepository, name: flux-system}
  path: ./base
  ${spec.replaceAll("\n", "\n  ")}`,
});

describe("Flux", () => {
  it("generates a kustomization without ignored files, and applies its options", async () => {
    const { manifests, diagnoses } = await check({
      ...flux(
        "targetNamespace: default\nnamePrefix: eu-\ncommonMetadata: {labels: {a: b}}\ncomponents: [../part, ../absent]\nignoreMissingComponents: true\nimages: [{name: mail, newTag: 4.0.0}]",
      ),
      ".sourceignore": "/*\n!/base/\n!/part\nvalues*.yaml\n",
      "base/deep/mail.yaml": MAIL,
      "base/deep/values-eu.yaml": "size: 2",
      "base/.sops.yaml": "creation_rules: []",
      "part/kustomization.yaml": "kind: Component\nreplicas: [{name: mail, count: 2}]",
    });
    expect(diagnoses).toEqual([]);
    expect(manifests.find(({ kind }) => kind === "StatefulSet")?.body).toMatchObject({
      metadata: { name: "eu-mail", namespace: "default", labels: { a: "b" } },
      spec: { replicas: 2, template: { spec: { containers: [{ image: "mail:4.0.0" }] } } },
    });
  });

  it("has a failing patch reported in its own file, even after a field that it tolerates", async () => {
    const { diagnoses } = await check({
      ...BASE,
      ...flux("patches:\n  - {target: {kind: Service}, patch: '- {op: remove, path: /spec/absent}'}"),
      "base/kustomization.yaml": "resources: [mail.yaml]\nowner: post\nnamespace: default",
    });
    expect(diagnoses).toMatchObject([
      { severity: "warning", command: edit(2, "base/kustomization.yaml") },
      { severity: "critical", command: edit(10, "cluster/mail.yaml") },
    ]);
  });
});

it("applies the kustomize options of Argo CD", async () => {
  const options =
    '{nameSuffix: -eu, images: ["mail=post:4.0.0"], replicas: [{name: mail, count: "3"}], commonLabels: {a: b}}';
  const { manifests } = await check({
    ...BASE,
    "app.yaml": `{apiVersion: argoproj.io/v1alpha1, kind: Application, metadata: {name: a}, spec: {source: {path: base, kustomize: ${options}}}}`,
  });
  expect(manifests.find(({ kind }) => kind === "StatefulSet")?.body).toMatchObject({
    metadata: { name: "mail-eu" },
    spec: {
      replicas: 3,
      selector: { matchLabels: { a: "b" } },
      template: { spec: { containers: [{ image: "post:4.0.0" }] } },
    },
  });
});

it.each([
  ["v1", [{ port: 587 }, { port: 25 }]],
  ["a.test/v1", [{ port: 587 }]],
])("merges lists by key only in built-in kinds: %s", async (apiVersion, ports) => {
  const service = (port: number) =>
    `{apiVersion: ${apiVersion}, kind: Service, metadata: {name: a}, spec: {ports: [{port: ${port}}]}}`;
  const { manifests } = await check({
    "kustomization.yaml": `resources: [a.yaml]\npatches: [{patch: "${service(587)}"}]`,
    "a.yaml": service(25),
  });
  expect(manifests).toMatchObject([{ body: { spec: { ports } } }]);
});

it.each([
  ["v1beta1", "warning"],
  ["v1", "critical"],
])("reports a duplicate key under a %s Flux Kustomization as %s", async (version, severity) => {
  const { diagnoses } = await check({
    "sync.yaml": `apiVersion: kustomize.toolkit.fluxcd.io/${version}\nkind: Kustomization\nmetadata: {name: a}\nspec: {path: mail}`,
    "mail/a.yaml": `${head("ConfigMap", "a")}data:\n  b: c\n  b: d`,
  });
  expect(diagnoses[0]).toMatchObject({ disease: "kustomize-build", severity });
});
