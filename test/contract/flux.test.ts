import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { z } from "zod";
import { applyObjects } from "../../src/clients/kubernetes/apply.ts";
import { readRunningFlux } from "../../src/cluster/platform/flux/running-flux.ts";
import { takeOverRoot } from "../../src/cluster/platform/flux/take-over.ts";
import { renderInterimFlux } from "../../src/manifests/platform/components.ts";
import { SourceObjects } from "../../src/manifests/platform/sources.ts";
import { run } from "../../src/support/run.ts";
import { type ApiServer, openApiServer } from "../fixtures/api-server.ts";
import { installCondaPackage } from "../fixtures/conda.ts";
import { fortress } from "../fixtures/talos/castle.ts";
import { startFlux } from "../fixtures/flux-controllers.ts";
import { serveOnLoopback } from "../fixtures/loopback-server.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { readPlatformSources } from "../fixtures/read-platform-sources.ts";
import { openRegistry, REGISTRY_LOGIN } from "../fixtures/registry.ts";
import { isReady } from "../../src/clients/kubernetes/model/meta.ts";

const SOURCE = "source.toolkit.fluxcd.io/v1";
const EVENTUALLY = { interval: 500, timeout: 100_000 };
/** Longer than a test, so that nothing happens only because time has passed. */
const NEVER = { interval: "1h", timeout: "1h" };
const FROM_OCI = { kind: "OCIRepository", name: "demo" };

/** No controller binds the claim, so a release with `stuck` never becomes healthy. */
const TEMPLATE = `apiVersion: v1
kind: ConfigMap
metadata: { name: {{ .Release.Name }} }
data: { text: {{ .Values.text | default "first" }} }
{{ if .Values.stuck }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: {{ .Release.Name }} }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Mi } } }
{{ end }}`;

let folder: string;
let server: ApiServer;
let registryHost: string;
const cleanups: (() => Promise<void>)[] = [];

function apply(apiVersion: string, kind: string, name: string, fields: object) {
  return applyObjects(server.api, [
    { apiVersion, kind, metadata: { name, namespace: "default" }, ...fields },
  ]);
}

function applyRelease(name: string, spec: object) {
  return apply("helm.toolkit.fluxcd.io/v2", "HelmRelease", name, { spec: { ...NEVER, ...spec } });
}

async function readText(name: string) {
  const { body } = await server.api.call({ path: `/api/v1/namespaces/default/configmaps/${name}` });
  return z.object({ data: z.object({ text: z.string() }) }).safeParse(body).data?.data.text;
}

function buildRoot(path: string, labels = {}) {
  const metadata = { name: "flux-system", namespace: "flux-system", labels };
  const sourceRef = { ...FROM_OCI, namespace: "default" };
  const spec = { ...NEVER, path, prune: true, sourceRef, targetNamespace: "default" };
  const source = { interval: "1h", url: "http://127.0.0.1/home.git", suspend: true };
  return [
    { apiVersion: SOURCE, kind: "GitRepository", metadata, spec: source },
    { apiVersion: "kustomize.toolkit.fluxcd.io/v1", kind: "Kustomization", metadata, spec },
  ];
}

async function publishChart() {
  const registry = await openRegistry({ isPrivate: true });
  cleanups.push(() => registry.close());
  registryHost = registry.host;
  const { username, password } = REGISTRY_LOGIN;
  const login = JSON.stringify({ auths: { [registry.host]: { auth: btoa(`${username}:${password}`) } } });
  await mkdir(join(folder, "demo/templates"), { recursive: true });
  for (const name of ["plain", "other"]) await mkdir(join(folder, "demo", name));
  const files = {
    "login.json": login,
    "demo/Chart.yaml": "{ apiVersion: v2, name: demo, version: 1.0.0 }",
    "demo/templates/all.yaml": TEMPLATE,
    "demo/other/all.yaml":
      "apiVersion: v1\nkind: ConfigMap\nmetadata: { name: other }\ndata: { text: first }",
    "demo/plain/all.yaml":
      "apiVersion: v1\nkind: ConfigMap\nmetadata: { name: plain }\ndata: { text: first }",
  };
  for (const [path, text] of Object.entries(files)) await writeFile(join(folder, path), text);
  const helm = join(await installCondaPackage("kubernetes-helm"), "helm");
  const push = `push demo-1.0.0.tgz oci://${registry.host} --plain-http --registry-config login.json`;
  for (const command of ["package demo", "repo index .", push])
    await run(helm, command.split(" "), { cwd: folder });
  await apply("v1", "Secret", "login", {
    type: "kubernetes.io/dockerconfigjson",
    stringData: { ".dockerconfigjson": login },
  });
}

describe.skipIf(!canRunLab)("Flux's controllers with the flags that castle renders", () => {
  const access = { interval: "1h", insecure: true, secretRef: { name: "login" } };

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), "castle-flux-"));
    cleanups.push(() => rm(folder, { recursive: true }));
    server = await openApiServer();
    cleanups.push(() => server.close());
    await startFlux(server, folder, cleanups);
    await publishChart();
    const spec = { ...access, url: `oci://${registryHost}/demo`, ref: { tag: "1.0.0" } };
    await apply(SOURCE, FROM_OCI.kind, FROM_OCI.name, { spec });
  });

  afterAll(async () => {
    for (const cleanup of cleanups.toReversed()) await cleanup();
  });

  it("installs charts from a Helm repository and from a private registry", async () => {
    const { url } = await serveOnLoopback((request, response) => {
      void readFile(join(folder, basename(request.url ?? ""))).then((content) => response.end(content));
    });
    const repositories = { http: { url }, oci: { ...access, type: "oci", url: `oci://${registryHost}` } };
    for (const [name, spec] of Object.entries(repositories)) {
      await apply(SOURCE, "HelmRepository", name, { spec });
      await applyRelease(name, {
        chart: { spec: { chart: "demo", sourceRef: { kind: "HelmRepository", name } } },
      });
      await expect.poll(() => readText(name), EVENTUALLY).toBe("first");
    }
  });

  it("prunes nothing when castle takes over the Kustomization flux-system and the controllers", async () => {
    const waiting = { signal: new AbortController().signal, timeout: 60_000 };
    const namespace = { apiVersion: "v1", kind: "Namespace", metadata: { name: "flux-system" } };
    await applyObjects(server.api, [namespace, ...buildRoot("demo/plain")], { fieldManager: "flux" });
    await expect.poll(() => readText("plain"), EVENTUALLY).toBe("first");
    const sources = new SourceObjects(await readPlatformSources());
    const controllers = renderInterimFlux(fortress, sources, { repository: { url: "" } }).filter(
      ({ kind }) => kind === "Deployment",
    );
    const upstream = controllers.map(({ metadata: { name } }) => ({
      ...sources.one(name, "Deployment", name),
      metadata: { name, namespace: "flux-system" },
    }));
    await applyObjects(server.api, upstream, { fieldManager: "flux" });
    const before = await readRunningFlux(server.api, waiting.signal);
    await takeOverRoot(waiting, server.api, [
      ...controllers,
      ...buildRoot("demo/other", { "app.kubernetes.io/part-of": "castle" }),
    ]);
    const asFlux = { fieldManager: "kustomize-controller", force: true };
    expect(await applyObjects(server.api, controllers, asFlux)).toHaveLength(2);
    const readRoot = async () => (await readRunningFlux(server.api, waiting.signal)).root;
    await expect.poll(async () => isReady(await readRoot()) && readText("other"), EVENTUALLY).toBe("first");
    expect(await readRoot()).toMatchObject({
      metadata: { uid: before.root?.metadata.uid },
      status: { inventory: { entries: [{ id: "default_other__ConfigMap" }] } },
    });
    expect(await readText("plain")).toBe("first");
  });

  it("works on twenty stuck releases at once, and upgrades one when its ConfigMap changes", async () => {
    const names = Array.from({ length: 20 }, (_, index) => `stuck-${index}`);
    await apply("v1", "ConfigMap", "stuck-0-values", { data: { "values.yaml": "text: first" } });
    for (const name of names) {
      const valuesFrom = [{ kind: "ConfigMap", name: `${name}-values`, optional: true }];
      await applyRelease(name, { chartRef: FROM_OCI, values: { stuck: true }, valuesFrom });
    }
    for (const name of names) await expect.poll(() => readText(name), EVENTUALLY).toBe("first");
    await apply("v1", "ConfigMap", "stuck-0-values", { data: { "values.yaml": "text: second" } });
    await expect.poll(() => readText("stuck-0"), EVENTUALLY).toBe("second");
  });

  it("works on forty stuck Kustomizations at once", async () => {
    const healthChecks = [
      { apiVersion: "apps/v1", kind: "Deployment", name: "absent", namespace: "default" },
    ];
    const common = {
      ...NEVER,
      healthChecks,
      path: "demo/plain",
      prune: false,
      sourceRef: FROM_OCI,
      targetNamespace: "default",
    };
    const suffixes = Array.from({ length: 40 }, (_, index) => `-${index}`);
    for (const nameSuffix of suffixes)
      await apply("kustomize.toolkit.fluxcd.io/v1", "Kustomization", `stuck${nameSuffix}`, {
        spec: { ...common, nameSuffix },
      });
    for (const suffix of suffixes)
      await expect.poll(() => readText(`plain${suffix}`), EVENTUALLY).toBe("first");
  });
});
