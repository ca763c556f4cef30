import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, describe, expect, test } from "vitest";
import { platformCastle } from "../../../../test/fixtures/examination/platform.ts";
import { smallSources } from "../../../../test/fixtures/platform-sources.ts";
import { renderOverrides } from "../../platform/overrides.ts";
import { renderPlatform } from "../../../../test/fixtures/render-platform.ts";
import { readPath } from "./read.ts";
import { diagnose } from "../../../../test/fixtures/examination/diagnose.ts";

const folders: string[] = [];
afterEach(() => {
  for (const folder of folders.splice(0)) rmSync(folder, { recursive: true });
});

/** Reads a folder of these files as `castle doctor repo` from its parent. */
async function read(files: Readonly<Record<string, string | Buffer>>, path = "repo") {
  const above = mkdtempSync(join(tmpdir(), "castle-repository-"));
  folders.push(above);
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(above, "repo", name)), { recursive: true });
    writeFileSync(join(above, "repo", name), content);
  }
  const found = await readPath(path, above);
  const diagnoses = [...found.diagnoses, ...found.charts.flatMap(diagnose)];
  return { ...found, found: diagnoses.map(({ disease, object }) => `${disease}: ${object}`), diagnoses };
}

const FALLBACK = expect.stringContaining("castle approximated the builds");
const flux = (name: string, path: string, rest = "") => `
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: ${name}, namespace: flux-system}
spec:
  path: ${path}
  sourceRef: {kind: GitRepository, name: flux-system}
  interval: 1h
  prune: true
  ${rest}
  ${rest.includes("targetNamespace") ? "" : "targetNamespace: default"}
`;
const argo = (name: string, path: string) => `
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: ${name}, namespace: argocd}
spec:
  source: {repoURL: "https://git.example.org/home.git", path: ${path}}
  destination: {server: "https://kubernetes.default.svc", namespace: ${name}}
`;
/** A Service whose pods have a port http. */
const app = (name: string, targetPort = "http") => `
apiVersion: apps/v1
kind: Deployment
metadata: {name: ${name}}
spec:
  selector: {matchLabels: {app: ${name}}}
  template:
    metadata: {labels: {app: ${name}}}
    spec: {containers: [{name: web, image: "registry.lan/web:1.0.0", ports: [{name: http, containerPort: 8080}]}]}
---
apiVersion: v1
kind: Service
metadata: {name: ${name}}
spec: {selector: {app: ${name}}, ports: [{port: 80, targetPort: ${targetPort}}]}
`;

describe("what Flux deploys", () => {
  test("is built with its target namespace, patches and variables", async () => {
    const { charts, found } = await read({
      "clusters/home/films.yaml": flux(
        "films",
        "./apps/films",
        "targetNamespace: media\n  postBuild: {substitute: {TARGET: http}}\n  patches: [{target: {kind: Service}, patch: '[{op: replace, path: /spec/ports/0/port, value: 81}]'}]",
      ),
      "apps/films/app.yaml": app("films", '"${TARGET}"'),
    });
    expect(found).toEqual([]);
    const service = charts.flatMap(({ manifests }) => manifests).find(({ kind }) => kind === "Service");
    expect(service).toMatchObject({ namespace: "media", origin: "repo/apps/films/app.yaml:11" });
    expect(service?.body).toMatchObject({ spec: { ports: [{ port: 81, targetPort: "http" }] } });
  });

  test("a missing path is reported with a similar path that exists", async () => {
    const { diagnoses } = await read({
      "clusters/home/films.yaml": flux("films", "./app/films"),
      "apps/films/app.yaml": app("films"),
    });
    expect(diagnoses).toEqual([
      expect.objectContaining({
        disease: "kustomize-build",
        severity: "critical",
        object: "Flux Kustomization flux-system/films",
        fix: "did you mean ./apps/films?",
        command: "${EDITOR:-vi} +6 repo/clusters/home/films.yaml",
      }),
    ]);
  });

  test("two clusters do not see each other's objects", async () => {
    const { charts, found } = await read({
      "clusters/east/films.yaml": flux("films", "./east"),
      "clusters/west/films.yaml": flux("films", "./west"),
      "east/app.yaml": app("films"),
      "west/app.yaml": app("films", "metrics"),
    });
    expect(charts.filter(({ manifests }) => manifests.some(({ kind }) => kind === "Service"))).toHaveLength(
      2,
    );
    expect(found).toEqual(["service-target-port: Service default/films"]);
  });

  test("a suspended Kustomization that does not build is only reported as suspended", async () => {
    const { found } = await read({ "films.yaml": flux("films", "./nowhere", "suspend: true") });
    expect(found).toEqual(["flux: Kustomization flux-system/films"]);
  });
});

test("components that Flux adds come before the patches of the folder's own kustomization", async () => {
  const { found } = await read({
    "clusters/home/films.yaml": flux("films", "./apps/films", "components: [../../shared]"),
    "apps/films/kustomization.yaml":
      "resources: []\npatches: [{patch: '{apiVersion: v1, kind: Service, metadata: {name: films}, spec: {type: LoadBalancer}}'}]",
    "shared/kustomization.yaml": "kind: Component\nresources: [app.yaml]",
    "shared/app.yaml": app("films"),
  });
  expect(found).toEqual([]);
});

test("manifests that no app deploys cause only warnings, and hidden folders are ignored", async () => {
  const { diagnoses } = await read({
    "clusters/home/films.yaml": flux("films", "./apps/films"),
    "apps/films/app.yaml": app("films"),
    "old/app.yaml": app("songs", "metrics"),
    ".archive/app.yaml": app("books", "metrics"),
  });
  expect(diagnoses).toEqual([
    expect.objectContaining({
      disease: "service-target-port",
      severity: "warning",
      object: "Service default/songs",
    }),
  ]);
});

describe("what Argo CD deploys", () => {
  test("gets the destination's namespace, and excludes subfolders", async () => {
    const { charts, found } = await read({
      "root/films.yaml": argo("films", "apps/films"),
      "apps/films/app.yaml": app("films"),
      "apps/films/later/app.yaml": app("songs", "nobody"),
    });
    expect(found).toEqual([]);
    const names = charts
      .flatMap(({ manifests }) => manifests)
      .map(({ namespace, name }) => `${namespace}/${name}`);
    expect(names).toEqual(["films/films", "films/films", "argocd/films"]);
  });
});

test("Helm charts are reported as not checked, and a plugin's kustomization is built", async () => {
  const { unseen, found } = await read({
    "root/films.yaml": argo("films", "apps/films, plugin: {name: kustomize-with-helm}"),
    "root/songs.yaml": argo("songs", "charts/songs"),
    "apps/films/kustomization.yaml": "resources: [app.yaml]",
    "apps/films/app.yaml": app("films", "metrics"),
    "charts/songs/Chart.yaml": "{apiVersion: v2, name: songs, version: 1.0.0}",
  });
  expect(unseen).toEqual([
    "repo/root/films.yaml:2: plugin for apps/films was not checked",
    "1 Helm chart was not checked",
    FALLBACK,
  ]);
  expect(found).toEqual(["service-target-port: Service films/films"]);
});

test("local charts are counted once each, without subcharts and libraries", async () => {
  const { unseen } = await read({
    "release.yaml": `apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: music, namespace: music}
spec: {chart: {spec: {chart: ./charts/songs}}}`,
    "charts/songs/Chart.yaml": "name: songs",
    "charts/films/Chart.yaml": "name: films",
    "charts/films/charts/database/Chart.yaml": "name: database",
    "charts/common/Chart.yaml": "{name: common, type: library}",
    "system/dns/Chart.yaml": "name: dns",
  });
  expect(unseen).toEqual(["3 Helm charts were not checked"]);
});

describe("what cannot be read is reported", () => {
  test.each([
    ["tabs", "kind: Service\n\tmetadata: {}", "repo/a.yaml:2 cannot be read"],
    ["bytes that are no text", Buffer.from([0x6b, 0xff, 0x80, 0x80]), "repo/a.yaml:1 cannot be read"],
    [
      "UTF-16 without a byte order mark",
      Buffer.from(app("films", "metrics"), "utf16le"),
      "repo/a.yaml:1 cannot be read",
    ],
  ])("%s", async (_, content, place) => {
    expect((await read({ "a.yaml": content })).unread).toEqual([expect.stringContaining(place)]);
  });

  test.each([
    ["UTF-16 with a byte order mark", "a.yaml", Buffer.from(`\uFEFF${app("films", "metrics")}`, "utf16le")],
    ["an extension in capitals", "a.YAML", app("films", "metrics")],
  ])("%s is read", async (_, name, content) => {
    expect((await read({ [name]: content })).found).toEqual(["service-target-port: Service default/films"]);
  });

  test("a Helm chart's templates are not manifests", async () => {
    const { unread, unseen, charts } = await read({
      "chart/Chart.yaml": "{apiVersion: v2, name: films, version: 1.0.0}",
      "chart/templates/a.yaml": "{{- if .Values.on }}\nkind: Service\n{{- end }}",
      "talos/node.yaml": "{% for node in nodes %}\nname: {{ node }}\n{% endfor %}",
    });
    expect(unread).toEqual([]);
    expect(unseen).toEqual([
      expect.stringContaining("repo/talos/node.yaml:1 is a template"),
      "1 Helm chart was not checked",
    ]);
    expect(charts.flatMap(({ manifests }) => manifests)).toEqual([]);
  });
});

describe("a repository that castle generated", () => {
  const castle = platformCastle();
  const platform = renderPlatform(castle, smallSources, {
    repository: { url: "https://git.lan/home.git" },
    siteImages: {},
  });
  const fresh = Object.fromEntries([
    ...[...platform].map(([path, text]) => [`clusters/fortress/castle/${path}`, text] as const),
    ...renderOverrides(castle),
    // Unlike the real upstream manifests, the small ones have no namespace.
    [
      "clusters/fortress/overrides/metallb/kustomization.yaml",
      "apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component\nnamespace: metallb-system",
    ],
  ]);
  const apps = "clusters/fortress/apps";

  test("has no build errors and no unchecked objects", async () => {
    const { found, unread, unseen } = await read(fresh);
    // The small upstream manifests are incomplete.
    expect([...found.filter((one) => !one.startsWith("refused-object")), ...unread, ...unseen]).toEqual([
      FALLBACK,
    ]);
  });

  test("deploys each folder in PATH/apps that is not ignored", async () => {
    const { diagnoses } = await read({
      ...fresh,
      [`${apps}/shop/deep/web.yaml`]: app("shop", "web").replaceAll("{name: shop", "$&, namespace: default"),
      [`${apps}/wiki/kustomization.yaml`]: "resources: [absent.yaml]\n",
      [`${apps}/old/web.yaml`]: app("old", "web"),
      [`${apps}/.helmignore`]: "# not deployed\n/old/\n",
    });
    expect(diagnoses.filter(({ evidence }) => evidence.join().includes(apps))).toMatchObject([
      {
        disease: "kustomize-build",
        severity: "critical",
        evidence: [expect.stringContaining("application wiki")],
      },
      { object: "Service default/shop", severity: "critical" },
      { object: "Service default/old", severity: "warning" },
    ]);
  });
});

test.each(["[]", "[root.yaml]"])(
  "an Argo CD that manages itself is one cluster (resources: %s)",
  async (resources) => {
    const { charts, diagnoses } = await read({
      "setup/root.yaml": argo("root", "all, directory: {recurse: true}"),
      "setup/kustomization.yaml": `resources: ${resources}`,
      "all/system/argo.yaml": argo("argo", "setup"),
      "all/video/films.yaml": argo("films", "films"),
      "all/audio/songs.yaml": argo("songs", "songs"),
      "films/app.yaml": app("films"),
      "songs/app.yaml": app("songs", "metrics"),
    });
    expect(charts.filter(({ manifests }) => manifests.length > 0)).toHaveLength(1);
    expect(diagnoses).toMatchObject([{ severity: "critical", object: "Service songs/songs" }]);
  },
);

test("files that are generated later are not critical", async () => {
  const { diagnoses } = await read({
    "films.yaml": flux("films", "./packed").replace("GitRepository", "ExternalArtifact"),
    "songs/Chart.yaml": "name: songs",
    "songs/kustomization.yaml": "resources: [rendered.yaml]",
  });
  expect(diagnoses.filter(({ disease }) => disease === "kustomize-build")).toMatchObject([
    { severity: "warning", object: "repo/songs/kustomization.yaml" },
  ]);
});

test("a path that does not exist is not reported as healthy", async () => {
  expect((await read({})).unread).toEqual(["repo does not exist"]);
});

test("in a subfolder, a field that a parent's patch may add is not reported as missing", async () => {
  const child = flux("wiki", "./wiki").replace("prune: true", "");
  const files = { ".git/HEAD": "", "apps/wiki.yaml": child, "wiki/app.yaml": app("wiki") };
  const patch =
    'patches: [{target: {kind: Kustomization}, patch: "- {op: add, path: /spec/prune, value: true}"}]';
  expect((await read(files, "repo/apps")).found).toEqual(["refused-object: Kustomization flux-system/wiki"]);
  expect((await read({ ...files, "root.yaml": flux("apps", "./apps", patch) }, "repo/apps")).found).toEqual(
    [],
  );
});

test("a multiline value in a Secret's env file is not shown as an invalid key", async () => {
  const { diagnoses } = await read({
    "kustomization.yaml": "secretGenerator: [{name: login, envs: [login.env]}]",
    "login.env": "KEY=first\nhunter2+/==\n",
  });
  expect(JSON.stringify(diagnoses)).toMatch(/^(?!.*hunter2).*every key must be/);
});
