import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { renderOverrides } from "../../src/manifests/platform/overrides.ts";
import type { KeptFlux } from "../../src/manifests/platform/platform-context.ts";
import { renderPlatform } from "../fixtures/render-platform.ts";
import { parseSpec } from "../../src/spec/parse.ts";
import { run } from "../../src/support/run.ts";
import { installCondaPackage } from "../fixtures/conda.ts";
import { part } from "../fixtures/parts.ts";
import { smallSources } from "../fixtures/platform-sources.ts";

let root: string;
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), "castle-apps-"));
});
afterEach(() => rm(root, { recursive: true }));

async function write(path: string, text: string) {
  await mkdir(dirname(join(root, path)), { recursive: true });
  await writeFile(join(root, path), text);
}

const parseApps = (apps: string) =>
  parseSpec(`castle: home\nhypervisor: lab\ngitops: { path: home, apps: ${apps} }\n`, "castle.yaml");
const parseObjects = (text: string) => parseAllDocuments(text).map((document) => document.toJS());

async function render(apps: string, keptFlux?: KeptFlux) {
  const parsed = parseApps(apps);
  if ("problems" in parsed) throw new Error(JSON.stringify(parsed.problems));
  const files = renderPlatform(parsed.castle, smallSources, {
    repository: { url: "https://git.lan/home.git" },
    keptFlux,
  });
  for (const [path, text] of files) await write(`home/castle/${path}`, text);
  for (const [path, text] of renderOverrides(parsed.castle, keptFlux !== undefined)) await write(path, text);
  return files;
}

it("Helm creates one Kustomization for each folder, whatever it is called or holds", async () => {
  const files = await render("[home/apps/*]");
  const apps = ["wiki", "Wiki", "my_app", 'a "b": {{ c }}', "日本", "x".repeat(80), "crds", "123", "no"];
  for (const name of [...apps, "charts", "templates", ".hidden"])
    await write(`home/apps/${name}/deep/all.yaml`, "{{ fail }} not: [yaml");
  await write("home/apps/wiki/Chart.yaml", "broken");
  await write("home/apps/README.md", "");
  await write("values.json", JSON.stringify(parse(files.get("castle-apps/folders.yaml") ?? "").spec.values));
  const helm = join(await installCondaPackage("kubernetes-helm"), "helm");
  const chart = join(root, "home/castle/castle-apps/chart");
  await run(helm, ["dependency", "update", "--skip-refresh", chart]);
  const objects = parseObjects(
    (await run(helm, ["template", chart, "-f", join(root, "values.json")])).stdout,
  );
  expect(objects.map(({ spec }): string => spec.path).sort()).toEqual(
    apps.map((name) => `./home/apps/${name}`).sort(),
  );
  expect(objects.map(({ metadata }): string => metadata.annotations["castle.dev/app"]).sort()).toEqual(
    apps.toSorted(),
  );
  const names = new Set(objects.map(({ metadata }) => metadata.name));
  expect(names.size).toBe(apps.length);
  expect(names).toContain("app-wiki");
  for (const name of names) expect(name).toMatch(/^app-[-a-z0-9]{0,58}[a-z0-9]$/);
});

const object = (kind: string, name: string, labels = {}) =>
  JSON.stringify({ apiVersion: "v1", kind, metadata: { name, labels } });
const ofFlux = (component: string) => ({
  "app.kubernetes.io/part-of": "flux",
  "app.kubernetes.io/component": component,
});

it("an existing tree is applied without the parts of Flux that castle installs", async () => {
  const files = await render("[./clusters/old/]");
  expect(files.has("castle-apps/folders.yaml")).toBe(false);
  const { path, patches } = parse(files.get("castle-apps/trees.yaml") ?? "").spec;
  expect(path).toBe("./clusters/old");
  const objects = [
    ...["Namespace", "GitRepository", "Kustomization"].map((kind) => object(kind, "flux-system")),
    ...["helm-controller", "notification-controller"].map((name) => object("Deployment", name, ofFlux(name))),
    object("NetworkPolicy", "allow-egress", ofFlux("")),
    object("Kustomization", "flux-system-extras"),
  ];
  await write("tree/all.yaml", objects.join("\n---\n"));
  await write("tree/kustomization.yaml", JSON.stringify({ resources: ["all.yaml"], patches }));
  const { stdout } = await run(await part("kubectl"), ["kustomize", join(root, "tree")]);
  expect(parseObjects(stdout).map(({ metadata }) => metadata.name)).toEqual([
    "notification-controller",
    "flux-system-extras",
  ]);
});

it("beside the user's Flux, castle's root has only sources and Kustomizations of its own", async () => {
  const files = await render("[own, other]", { trees: ["own"], root: "own" });
  expect(parse(files.get("castle-apps/trees.yaml") ?? "").spec.path).toBe("./other");
  const { stdout } = await run(await part("kubectl"), ["kustomize", join(root, "home/castle/castle-sync")]);
  const objects = parseObjects(stdout);
  expect(new Set(objects.map(({ kind }) => kind))).toEqual(new Set(["GitRepository", "Kustomization"]));
  expect(objects.map(({ metadata }) => metadata.name)).not.toContain("flux-system");
});

it.each([
  ["[home]", "overlaps with home/castle"],
  ["[.]", "overlaps with home/castle"],
  ["[home/apps/*, home/apps/wiki]", "overlaps with home/apps"],
  ["[other/*]", "not the path of a folder"],
])("gitops.apps: %s is refused", (apps, message) => {
  expect(parseApps(apps)).toMatchObject({ problems: [{ message: expect.stringContaining(message) }] });
});
