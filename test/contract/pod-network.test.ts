import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { z } from "zod";
import type { StepEvent } from "../../src/support/journal/step.ts";
import { castleHome } from "../../src/cluster/infrastructure/home.ts";
import { installPodNetwork } from "../../src/cluster/platform/pod-network/install.ts";
import { startPodNetwork } from "../../src/cluster/up/pod-network/start.ts";
import { applyObjects } from "../../src/clients/kubernetes/apply.ts";
import { buildCiliumSecrets } from "../../src/cluster/platform/cluster-secrets.ts";
import { packChart } from "../../src/cluster/platform/gitops/pack-chart.ts";
import { cilium } from "../../src/manifests/platform/cilium.ts";
import { SourceObjects } from "../../src/manifests/platform/sources.ts";
import type { Castle } from "../../src/spec/castle.ts";
import { run } from "../../src/support/run.ts";
import { type ApiServer, openApiServer } from "../fixtures/api-server.ts";
import { startFlux } from "../fixtures/flux-controllers.ts";
import { serveOnLoopback } from "../fixtures/loopback-server.ts";
import { canRunLab, part } from "../fixtures/parts.ts";
import { parseCastle, PROXMOX_SPEC } from "../fixtures/proxmox-spec.ts";
import { openRegistry } from "../fixtures/registry.ts";
import { buildAgents, writeDemoChart } from "../fixtures/demo-chart.ts";

const SYSTEM = "/api/v1/namespaces/kube-system";
const EVENTUALLY = { interval: 500, timeout: 100_000 };
const RECORD = `${SYSTEM}/secrets/castle-pod-network`;
const agentsPath = (name: string, namespace = "kube-system") =>
  `/apis/apps/v1/namespaces/${namespace}/daemonsets/${name}`;

let folder: string;
let server: ApiServer;
const cleanups: (() => Promise<void>)[] = [];
const insecureRegistries: string[] = [];

async function createRun(network: object) {
  return {
    castle: parseCastle(
      PROXMOX_SPEC.replace("network: {", `network: { ${JSON.stringify(network).slice(1, -1)},`),
    ),
    charts: {
      folder,
      insecureRegistries,
      findHelm: () => part("helm"),
      findCilium: () => part("cilium-chart"),
    },
    home: await castleHome(folder, "home"),
    signal: new AbortController().signal,
    timeout: 120_000,
  };
}

const install = async (network: object) => installPodNetwork(await createRun(network), server);
const installOwn = (bootstrap: object) => install({ cni: "none", bootstrap });
const installLocal = (release: string, image: string) =>
  installOwn({ chart: { name: "demo", path: "demo", release, values: { image } } });
const withMtu = (MTU: number) => ({ cni: "cilium", cilium: { values: { MTU } } });
const read = async (path: string) => JSON.stringify((await server.api.call({ path })).body);
const remove = (path: string) => server.api.call({ method: "DELETE", path });
const patch = (path: string, body: object) =>
  server.api.call({ method: "PATCH", path, contentType: "application/merge-patch+json", body });
/** No controller runs here. */
const schedule = (name: string) =>
  patch(`${agentsPath(name)}/status`, { status: { desiredNumberScheduled: 1 } });
const helm = async (command: string) =>
  run(await part("helm"), command.split(" "), { cwd: folder, env: { HOME: folder } });

async function serveCharts() {
  await helm("repo index .");
  const { url } = await serveOnLoopback((request, response) => {
    void readFile(join(folder, basename(request.url ?? ""))).then((content) => response.end(content));
  });
  return url;
}

async function createEncryptedRun(values: Record<string, unknown>) {
  const { castle, ...rest } = await createRun({ cni: "cilium" });
  return {
    ...rest,
    castle: { ...castle, network: { ...castle.network, cilium: { values, encrypted: true } } },
  };
}

/** castle's HelmRelease for a cluster without Git and pods. */
async function buildRelease(castle: Castle) {
  await writeFile(join(folder, "cilium.tgz"), await packChart(await part("cilium-chart")));
  const url = await serveCharts();
  const { files } = cilium.render({
    castle,
    sources: new SourceObjects({}),
    images: {},
    context: { repository: { url } },
  });
  return Object.values(files)
    .flat()
    .flatMap((release) => {
      const { metadata } = release;
      const chart = { spec: { chart: "cilium", sourceRef: { kind: "HelmRepository", name: metadata.name } } };
      const spec = z.looseObject({ upgrade: z.looseObject({}) }).parse(release["spec"]);
      return [
        { apiVersion: "v1", kind: "Namespace", metadata: { name: "flux-system" } },
        { apiVersion: "source.toolkit.fluxcd.io/v1", kind: "HelmRepository", metadata, spec: { url } },
        {
          ...release,
          spec: {
            ...spec,
            chart,
            upgrade: { ...spec.upgrade, disableWait: true },
            uninstall: { disableWait: true },
          },
        },
      ];
    });
}

/** What a killed Helm leaves behind. */
async function markPending(release: string, revision: number, status: string) {
  const path = `${SYSTEM}/secrets/sh.helm.release.v1.${release}.v${revision}`;
  const { data } = z.object({ data: z.object({ release: z.string() }) }).parse(JSON.parse(await read(path)));
  const text = gunzipSync(Buffer.from(atob(data.release), "base64")).toString();
  const pending = gzipSync(text.replace('"status":"deployed"', `"status":"${status}"`)).toString("base64");
  await patch(path, { metadata: { labels: { status } }, stringData: { release: pending } });
  await patch(RECORD, { stringData: { chart: "pending" } });
}

describe.skipIf(!canRunLab)("the bootstrap of a pod network", () => {
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), "castle-pod-network-"));
    server = await openApiServer();
    await writeDemoChart(folder);
  });
  afterAll(async () => {
    for (const cleanup of cleanups) await cleanup();
    await server.close();
    await rm(folder, { recursive: true });
  });
  beforeEach(async () => {
    await remove(RECORD);
    await remove(agentsPath(""));
  });

  it("installs a chart from a repository into a privileged namespace, and then objects of its kinds", async () => {
    await helm("package demo");
    const url = await serveCharts();
    const chart = { name: "demo", repository: url, version: "1.0.0", namespace: "cni" };
    await expect(installOwn({ chart: { ...chart, version: "2.0.0" } })).rejects.toThrow(
      "cannot download demo 2.0.0",
    );
    await installOwn({
      chart,
      manifests: [{ apiVersion: "cni.test/v1", kind: "Pool", metadata: { name: "a" } }],
    });
    expect(await read(agentsPath("demo", "cni"))).toContain("agent:1");
    expect(await read("/api/v1/namespaces/cni")).toContain('enforce":"privileged');
    expect(await read("/apis/cni.test/v1/pools/a")).toContain('"uid"');
  });

  it("installs a chart from a registry, and does not need the registry again", async () => {
    const registry = await openRegistry();
    insecureRegistries.push(registry.host);
    const chart = { name: "demo", repository: `oci://${registry.host}/charts`, version: "1.0.0" };
    try {
      await helm(`push demo-1.0.0.tgz ${chart.repository} --plain-http`);
      await installOwn({ chart });
    } finally {
      await registry.close();
    }
    expect(await read(agentsPath("demo"))).toContain("agent:1");
    await schedule("demo");
    expect(await installOwn({ chart })).toBe("no changes");
  });

  it("resumes after a failed and after an interrupted installation", async () => {
    await expect(installLocal("failed", "")).rejects.toMatchObject({ code: "kubernetes/helm-failed" });
    await installLocal("failed", "agent:2");
    expect(await read(agentsPath("failed"))).toContain("agent:2");
    await installLocal("killed", "agent:1");
    await schedule("killed");
    await markPending("killed", 1, "pending-install");
    await installLocal("killed", "agent:2");
    expect(await read(agentsPath("killed"))).toContain("agent:2");
  });

  it.each([
    ["Flux", "flux", { labels: { "kustomize.toolkit.fluxcd.io/name": "cni" } }],
    ["Argo CD", "argo", { annotations: { "argocd.argoproj.io/tracking-id": "cni" } }],
  ])("follows the spec until %s takes over", async (manager, name, metadata) => {
    const ways = {
      [`${name}-chart`]: installLocal,
      [`${name}-plain`]: (own: string, image: string) => installOwn({ manifests: [buildAgents(own, image)] }),
    };
    for (const [own, apply] of Object.entries(ways)) {
      await apply(own, "agent:1");
      await schedule(own);
      await apply(own, "agent:2");
      await patch(agentsPath(own), { metadata });
      expect(await apply(own, "agent:3")).toBe(`managed by ${manager}`);
      expect(await read(agentsPath(own))).toContain("agent:2");
    }
  });

  it("leaves a network alone that it has not installed, until that is deleted", async () => {
    await server.api.call({ method: "POST", path: agentsPath(""), body: buildAgents("manual", "agent:9") });
    await schedule("manual");
    const manifests = [buildAgents("manual", "agent:1")];
    expect(await installOwn({ manifests })).toBe("managed by you");
    await remove(agentsPath("manual"));
    await installOwn({ manifests });
    expect(await read(agentsPath("manual"))).toContain("agent:1");
  });

  it("reports immediately that it waits for a network, and finally names the key to set", async () => {
    const events: StepEvent[] = [];
    const waiting = {
      ...(await createRun({ cni: "none" })),
      timeout: 500,
      report: (event: StepEvent) => void events.push(event),
    };
    await expect(startPodNetwork(waiting, server, () => Promise.resolve())).rejects.toMatchObject({
      code: "lifecycle/timed-out",
      hint: expect.stringContaining("network.bootstrap"),
    });
    expect(events[1]).toMatchObject({
      type: "warning",
      hint: expect.stringContaining(waiting.home.kubeconfig),
    });
  });

  it("hides encrypted values in Helm's errors", async () => {
    const wrong = await createEncryptedRun({ priorityClassName: "Very_Secret" });
    await expect(installPodNetwork(wrong, server)).rejects.toThrow('Invalid value: "***"');
  });

  it("keeps Cilium at the spec, and changes Flux's release only if Flux cannot run", async () => {
    await install(withMtu(1400));
    expect(await read(agentsPath("cilium"))).toContain("SYS_RESOURCE");
    await schedule("cilium");
    expect(await install(withMtu(1400))).toBe("no changes");
    await patch(agentsPath("cilium"), { metadata: { labels: { "helm.toolkit.fluxcd.io/name": "cilium" } } });
    expect(await install(withMtu(1300))).toBe("managed by Flux");
    expect(await read(`${SYSTEM}/configmaps/cilium-config`)).toContain('"mtu":"1400"');
    await remove(agentsPath("cilium"));
    await install(withMtu(1300));
    expect(await read(agentsPath("cilium"))).toContain('"uid"');
    expect(await read(`${SYSTEM}/configmaps/cilium-config`)).toContain('"mtu":"1300"');
  });

  it("hands encrypted values to Flux, and keeps the agents when the HelmRelease is deleted", async () => {
    const release = "/apis/helm.toolkit.fluxcd.io/v2/namespaces/flux-system/helmreleases/castle-cilium";
    const config = `${SYSTEM}/configmaps/cilium-config`;
    const first = await createEncryptedRun({ MTU: 1400 });
    await remove("/apis/apps/v1/namespaces/kube-system/deployments");
    await installPodNetwork(first, server);
    await startFlux(server, folder, cleanups);
    await applyObjects(server.api, [...buildCiliumSecrets(first), ...(await buildRelease(first.castle))]);
    await expect.poll(() => read(release), EVENTUALLY).toContain("UpgradeSucceeded");
    expect(await read(agentsPath("cilium"))).toContain('"generation":1,');
    expect(await read(config)).toContain('"mtu"');
    await applyObjects(server.api, buildCiliumSecrets(await createEncryptedRun({})));
    await expect.poll(() => read(config), EVENTUALLY).not.toContain('"mtu"');
    await remove(release);
    await expect.poll(() => read(release), EVENTUALLY).toContain('"code":404');
    for (const path of [agentsPath("cilium"), config, `${SYSTEM}/serviceaccounts/cilium`])
      expect(await read(path)).toContain('"uid"');
  });
});
