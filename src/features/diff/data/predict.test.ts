import { describe, expect, it } from "vitest";
import { stringify } from "yaml";
import { followSteps, isPreventable, listCases } from "../../../../test/fixtures/pruning/cases.ts";
import {
  annotate,
  claim,
  DEFINITION,
  type Item,
  item,
  KEEP,
  kustomization as ks,
  NAMESPACE,
  release,
  toOwners,
  withMetadata,
} from "../../../../test/fixtures/pruning/items.ts";
import { buildChange, predict, type Row, summarize } from "../../../../test/fixtures/pruning/predict.ts";
import { readYaml } from "../../../manifests/read/objects/manifest.ts";
import { listUnknownData, predictData } from "./predict.ts";

const data = claim();
const config = item("v1", "ConfigMap", "config");
const PRUNE = { automated: { prune: true } };

function application(name: string, items: Item[], syncPolicy: object = PRUNE): Item {
  return {
    ...item("argoproj.io/v1alpha1", "Application", name, { source: { path: name }, syncPolicy }),
    items,
  };
}

function cascading(name: string, items: Item[]): Item {
  return withMetadata(application(name, items), {
    finalizers: ["resources-finalizer.argocd.argoproj.io/background"],
  });
}

function set(names: string[], syncPolicy = {}): Item {
  return {
    ...item("argoproj.io/v1alpha1", "ApplicationSet", "all", { syncPolicy }),
    generates: names.map((name) => application(name, [data])),
  };
}

const withOptions = (options: string) => annotate(data, { "argocd.argoproj.io/sync-options": options });
const drop = (one: Item, policy?: object): [Item[], Item[]] => [
  [application("a", [config, one], policy)],
  [application("a", [config], policy)],
];
const folders = (name: string) => ({
  ...item("helm.toolkit.fluxcd.io/v2", "HelmRelease", "castle-apps"),
  generates: [ks(name, [data])],
});
const unrendered = (spec = {}) => ({ ...release("app", [], spec), gaps: ["no chart"] });
const bootstrap = (name: string) =>
  toOwners([ks(name, [{ ...ks(name, [], { path: "." }), items: undefined }, data], { path: "." })]);

describe("Flux", () => {
  it.each(listCases())("$name: $fate", ({ before, after, fate }) => {
    expect(predict(before, after)[0]?.fate ?? "untouched").toBe(fate);
  });

  it.each(listCases().filter(isPreventable))("$name: the steps are harmless", ({ before, after }) => {
    const advice = predict(before, after);
    const prepared = followSteps(before, advice);
    expect(predict(before, prepared)).toEqual([]);
    expect(predict(prepared, followSteps(after, advice)).filter(({ fate }) => fate !== "kept")).toEqual([]);
  });

  it("keeps the objects of a root that was applied by hand", () => {
    expect(predictData({ before: toOwners([ks("a", [data])]), after: [] })).toMatchObject([{ fate: "kept" }]);
  });

  it("follows a renamed root that prunes itself", () => {
    expect(predictData({ before: bootstrap("a"), after: bootstrap("b") })).toMatchObject([
      { fate: "recreated" },
    ]);
  });

  it("follows a renamed folder of castle's applications", () => {
    expect(summarize([folders("a")], [folders("b")])).toBe("recreated data");
  });

  it("does not suspend a release that must still apply an annotation", () => {
    const [found] = predict([release("app", [data])], [release("new", [config], { releaseName: "app" })]);
    expect(found?.steps[0]).toContain("keep");
    expect(found?.steps[0]).not.toContain("suspend");
  });

  it("warns of pruning that only waits for a resume", () => {
    const [found] = predict([ks("a", [data], { suspend: true })], [ks("a", [], { suspend: true })]);
    expect(found).toMatchObject({ fate: "deleted", reason: expect.stringContaining("is resumed") });
  });
});

describe("Argo CD", () => {
  it.each<Row>([
    ["automatic pruning", ...drop(data), "deleted data"],
    ["manual sync", ...drop(data, {}), "kept data"],
    ["disabled automation", ...drop(data, { automated: { prune: true, enabled: false } }), "kept data"],
    ["Prune=false", ...drop(withOptions("Validate=false, Prune=false")), "kept data"],
    [
      "Prune=confirm on the Application",
      ...drop(data, { ...PRUNE, syncOptions: ["Prune=confirm"] }),
      "kept data",
    ],
    ["pruning despite Delete=false", ...drop(withOptions("Delete=false")), "deleted data"],
    ["pruning despite Helm's policy", ...drop(annotate(data, KEEP)), "deleted data"],
    ["an empty Application", [application("a", [data])], [application("a", [])], "kept data"],
    [
      "allowEmpty",
      [application("a", [data])],
      [application("a", [], { automated: { prune: true, allowEmpty: true } })],
      "deleted data",
    ],
    ["no finalizer", [application("a", [data])], [], "kept data"],
    ["a rename", [cascading("a", [data])], [cascading("b", [data])], "recreated data"],
    ["deletion despite Prune=false", [cascading("a", [withOptions("Prune=false")])], [], "deleted data"],
    ["Delete=false", [cascading("a", [withOptions("Delete=false")])], [], "kept data"],
    ["Helm's policy", [cascading("a", [annotate(data, KEEP)])], [], "kept data"],
    [
      "a forced replacement",
      [application("a", [data])],
      [application("a", [withOptions("Force=true,Replace=true")])],
      "recreated data",
    ],
    ["a renamed element", [set(["a"])], [set(["b"])], "recreated data"],
    ["preserved resources", [set(["a"], { preserveResourcesOnDeletion: true })], [], "kept data"],
    [
      "resources preserved too late",
      [set(["a"])],
      [set([], { preserveResourcesOnDeletion: true })],
      "deleted data",
    ],
    [
      "create-update too late",
      [set(["a"])],
      [set([], { applicationsSync: "create-update" })],
      "deleted data",
    ],
    [
      "create-only",
      [set(["a"], { applicationsSync: "create-only" })],
      [set([], { applicationsSync: "create-only" })],
      "kept data",
    ],
    ["a deleted set", [set(["a"], { applicationsSync: "create-only" })], [], "deleted data"],
  ])("%s", (_, before, after, summary) => expect(summarize(before, after)).toBe(summary));
});

describe("what the repository does not show", () => {
  it("reports nothing as deleted that an owner with gaps lacks", () => {
    for (const spec of [{}, { releaseName: "new" }])
      expect(predict([release("app", [data])], [unrendered(spec)])).toEqual([]);
    expect(predict([ks("p", [ks("a", [data])])], [{ ...ks("p", []), gaps: ["no build"] }])).toEqual([]);
  });

  it.each([
    ["removed", [NAMESPACE]],
    ["reinstalled", [NAMESPACE, unrendered({ releaseName: "new" })]],
    ["in a deleted namespace", [unrendered()]],
  ])("names an unrendered release that is %s", (_, after) => {
    const [found] = listUnknownData(buildChange([NAMESPACE, unrendered()], after));
    expect(found).toMatchObject({ object: "HelmRelease home/app", isAffected: true });
  });

  it("names a Namespace or definition without known data, but raises no alarm", () => {
    const change = buildChange([NAMESPACE, config, DEFINITION], []);
    expect(predictData(change)).toEqual([]);
    expect(listUnknownData(change)).toMatchObject([{ isAffected: false }, { isAffected: false }]);
  });

  it("names what is meant to stay in a deleted Namespace", () => {
    expect(predict([NAMESPACE, config], [config])).toMatchObject([
      {
        fate: "deleted",
        reason: expect.stringContaining("ConfigMap home/config"),
        claims: [{ namespace: "home" }],
      },
    ]);
  });

  it("reads a long definition, whose spec stays text", () => {
    const spec = { ...DEFINITION.spec, group: "home.example.org", description: "long ".repeat(2000) };
    const { manifests } = readYaml(stringify({ ...DEFINITION, spec }), "crd.yaml");
    const after = toOwners([ks("a", [item("home.example.org/v1", "Database", "db")])]);
    const before = after.map((owner) => ({ ...owner, objects: [...owner.objects, ...manifests] }));
    expect(predictData({ before, after })).toMatchObject([{ fate: "deleted" }, { object: "Database @/db" }]);
  });

  it("names an unchanged remote base in a deleted namespace", () => {
    const { before, after } = buildChange([NAMESPACE], []);
    const omitted = [{ reason: "a remote base", namespace: "home" }];
    const [found] = listUnknownData({ before: before.map((owner) => ({ ...owner, omitted })), after });
    expect(found).toMatchObject({ isAffected: true, reason: expect.stringContaining("a remote base") });
  });

  it("assumes that a templatePatch turns pruning on", () => {
    const spec = { templatePatch: "spec: { syncPolicy: { automated: { prune: {{ .prune }} } } }" };
    const [before, after] = drop(data, {});
    expect(
      summarize([{ ...set([]), spec, generates: before }], [{ ...set([]), spec, generates: after }]),
    ).toBe("deleted data");
  });

  it.each([
    [cascading("a", [data]), "deleted"],
    [set(["a"]), "deleted"],
    [application("a", [data]), "kept"],
  ])("assumes that a removed root of Argo CD is deleted (%#)", (root, fate) => {
    expect(predictData({ before: toOwners([root]), after: [] })).toMatchObject([{ fate }]);
  });

  it("knows the definitions that record a driver's volumes", () => {
    expect(summarize([withMetadata(DEFINITION, { name: "volumes.longhorn.io" })], [])).toBe(
      "deleted volumes.longhorn.io",
    );
  });
});
