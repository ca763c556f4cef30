import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, describe, expect, test } from "vitest";
import { buildWithoutProgram } from "./fallback.ts";
import { loadTree } from "./load-tree.ts";
import { SourceFiles } from "./source-files.ts";

const folders: string[] = [];
afterEach(() => {
  for (const folder of folders.splice(0)) rmSync(folder, { recursive: true });
});

/** Builds the folder `app` of these files. */
function build(files: Readonly<Record<string, string>>) {
  const root = mkdtempSync(join(tmpdir(), "castle-kustomize-"));
  folders.push(root);
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), text);
  }
  const source = new SourceFiles(".", root);
  const tree = loadTree(source, join(root, "app"));
  const built = buildWithoutProgram(source, tree);
  const object = (kind: string) => built.objects.find(({ body }) => body["kind"] === kind)?.body;
  return { ...built, problems: [...tree.problems, ...built.problems], unseen: tree.unseen, object };
}

const DEPLOYMENT = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: films}
spec:
  selector: {matchLabels: {app: films}}
  template:
    metadata: {labels: {app: films}}
    spec:
      serviceAccountName: films
      containers:
        - {name: films, image: "registry.lan/films:1.0.0", env: [{name: A, value: a}, {name: B, value: b}]}
        - {name: proxy, image: "proxy:2"}
`;
const SERVICE = `
apiVersion: v1
kind: Service
metadata: {name: films}
spec: {selector: {app: films}, ports: [{port: 80, targetPort: http}]}
`;

describe("the fallback applies", () => {
  test("namespace and labels, including selectors", () => {
    const { object, problems } = build({
      "app/kustomization.yaml": `
namespace: media
resources: [films.yaml, service.yaml, account.yaml]
labels: [{pairs: {part: tv}, includeSelectors: true}, {pairs: {only: here}}]
`,
      "app/films.yaml": DEPLOYMENT,
      "app/service.yaml": SERVICE,
      "app/account.yaml": "{apiVersion: v1, kind: ServiceAccount, metadata: {name: films}}",
    });
    expect(problems).toEqual([]);
    expect(object("Deployment")).toMatchObject({
      metadata: { name: "films", namespace: "media", labels: { part: "tv", only: "here" } },
      spec: {
        selector: { matchLabels: { app: "films", part: "tv" } },
        template: {
          metadata: { labels: { app: "films", part: "tv" } },
          spec: { serviceAccountName: "films" },
        },
      },
    });
    expect(object("Service")).toMatchObject({
      metadata: { name: "films", namespace: "media" },
      spec: { selector: { app: "films", part: "tv" } },
    });
  });

  test("strategic merge patches by key, and JSON patches by index", () => {
    const { object, problems } = build({
      "app/kustomization.yaml": `
resources: [films.yaml]
patches:
  - path: patch.yaml
  - target: {kind: Deployment, name: fil.*}
    patch: '[{"op": "replace", "path": "/spec/template/spec/containers/0/image", "value": "registry.lan/films:2.0.0"}]'
`,
      "app/films.yaml": DEPLOYMENT,
      "app/patch.yaml": `
apiVersion: apps/v1
kind: Deployment
metadata: {name: films}
spec:
  template:
    spec:
      containers:
        - {name: films, env: [{name: B, value: c}, {name: C, value: d}]}
        - {name: proxy, $patch: delete}
`,
    });
    expect(problems).toEqual([]);
    const env = [
      { name: "B", value: "c" },
      { name: "C", value: "d" },
      { name: "A", value: "a" },
    ];
    expect(object("Deployment")).toMatchObject({
      spec: {
        template: { spec: { containers: [{ name: "films", image: "registry.lan/films:2.0.0", env }] } },
      },
    });
  });

  test("bases, components, images and generators", () => {
    const { object, problems } = build({
      "base/kustomization.yaml":
        "resources: [films.yaml]\nconfigMapGenerator: [{name: settings, literals: [HOST=a.example.org, PORT=80]}]",
      "base/films.yaml": DEPLOYMENT,
      "base/left-out.yaml": SERVICE,
      "media/kustomization.yaml": "kind: Component\nnamespace: media",
      "app/kustomization.yaml": `
resources: [../base]
components: [../media]
images: [{name: registry.lan/films, newName: mirror.lan/films, newTag: 1.0.1}]
configMapGenerator: [{name: settings, behavior: merge, literals: [HOST=b.example.org]}]
`,
    });
    expect(problems).toEqual([]);
    expect(object("Service")).toBeUndefined();
    expect(object("ConfigMap")?.["data"]).toEqual({ HOST: "b.example.org", PORT: "80" });
    const env = [
      { name: "A", value: "a" },
      { name: "B", value: "b" },
    ];
    const containers = [{ image: "mirror.lan/films:1.0.1", env }, { image: "proxy:2" }];
    expect(object("Deployment")).toMatchObject({
      metadata: { namespace: "media" },
      spec: { template: { spec: { containers } } },
    });
  });

  test("no YAML 1.1 booleans: yes and off stay strings", () => {
    const { object } = build({
      "app/kustomization.yaml": "resources: [a.yaml]",
      "app/a.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {a: yes, b: off, c: true}}",
    });
    expect(object("ConfigMap")?.["data"]).toEqual({ a: "yes", b: "off", c: true });
  });
});

describe("errors have a file and line", () => {
  test.each([
    ["resources:\n  - a.yaml\n  - fims.yaml", "app/kustomization.yaml:3", "app/fims.yaml does not exist"],
    ["resources: [films.yaml]\nresuorces: []", "app/kustomization.yaml:2", 'unknown field "resuorces"'],
    ["resources: [films.yaml, films.yaml]", "app/kustomization.yaml:1", "included twice"],
    ["resources: [films.yaml, ../empty]", "app/kustomization.yaml:1", "has no kustomization.yaml"],
    ["resources: [films.yaml, ../app]", "app/kustomization.yaml:1", "creates a cycle"],
    [
      "resources: [films.yaml]\npatches:\n  - patch: '{apiVersion: apps/v1, kind: Deployment, metadata: {name: songs}}'",
      "app/kustomization.yaml:3",
      "no resource matches the patch for Deployment songs",
    ],
    ["resources: [films.yaml, broken.yaml]", "app/broken.yaml:2", "cannot be read"],
  ])("%s", (kustomization, place, message) => {
    const { problems } = build({
      "app/kustomization.yaml": kustomization,
      "app/a.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}",
      "app/films.yaml": DEPLOYMENT,
      "app/broken.yaml": "kind: ConfigMap\n\tmetadata: {name: a}",
      "empty/readme.txt": "",
    });
    expect(problems).toEqual([expect.objectContaining({ place, message: expect.stringContaining(message) })]);
  });

  test("a remote base is omitted, and a patch for it is not an error", () => {
    const { problems, unseen } = build({
      "app/kustomization.yaml": `
resources: ["https://github.com/example/app//deploy?ref=v1"]
patches: [{patch: "{apiVersion: apps/v1, kind: Deployment, metadata: {name: songs}}"}]
`,
    });
    expect(problems).toEqual([]);
    expect(unseen.map(({ source }) => source)).toEqual([
      "remote base https://github.com/example/app//deploy?ref=v1",
    ]);
  });
});

test("a generated Secret is encoded, and gets the labels and annotations of its options", () => {
  const { object } = build({
    "app/kustomization.yaml":
      "generatorOptions: {annotations: {a: b}}\nsecretGenerator: [{name: s, literals: [k=v], options: {labels: {c: d}}}]",
  });
  expect(object("Secret")).toMatchObject({
    metadata: { annotations: { a: "b" }, labels: { c: "d" } },
    data: { k: "dg==" },
  });
});
