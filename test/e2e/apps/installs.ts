import { beforeAll, expect, it } from "vitest";
import { z } from "zod";
import { appShape } from "../../../src/cluster/platform/apps/app.ts";
import { platformImages } from "../../../src/manifests/platform/components.ts";
import { run } from "../../../src/support/run.ts";
import { part } from "../../fixtures/parts.ts";
import { Upstreams } from "../../fixtures/upstreams.ts";
import { WEB_CHART } from "./web-chart.ts";
import { CastleCommand, EVENTUALLY } from "../castle-command.ts";
import { ManifestsClone } from "../manifests-clone.ts";
import { fetchPage } from "../page-visit.ts";

const INGRESS = "192.168.1.230";
const appsShape = z.object({ apps: z.array(appShape) });

export async function readPage(castle: CastleCommand, name: string): Promise<string> {
  return (await fetchPage(castle, INGRESS, `${name}.${castle.name}.lan`)).body;
}

export async function listApps(castle: CastleCommand) {
  const { apps } = appsShape.parse(JSON.parse((await castle.try("app", "list", "-o", "json")).stdout));
  return Object.fromEntries(apps.filter(({ platform }) => !platform).map((app) => [app.name, app]));
}

/** Commits the override that makes Flux trust them. */
export async function trustUpstreams(castle: CastleCommand, upstreams: Upstreams): Promise<void> {
  const override = {
    apiVersion: "kustomize.config.k8s.io/v1alpha1",
    kind: "Component",
    patches: [{ patch: JSON.stringify(upstreams.trustPatch) }],
  };
  const manifests = await ManifestsClone.open(castle);
  await manifests.push(
    `clusters/${castle.name}/overrides/flux-system/kustomization.yaml`,
    JSON.stringify(override),
  );
}

/** Leaves the applications hello, helm, oci, and usage. */
export function testInstalls(getCastle: () => CastleCommand, getUpstreams: () => Upstreams): void {
  let castle: CastleCommand;
  let upstreams: Upstreams;
  let manifests: ManifestsClone;

  beforeAll(async () => {
    [castle, upstreams] = [getCastle(), getUpstreams()];
    await upstreams.pushImage("nginx:1.27", { page: "Welcome to nginx" });
    await upstreams.pushImage("registry.example.com/team/web:1");
    manifests = await ManifestsClone.open(castle);
  });

  it("runs an image of Docker Hub, and opens it in a browser", async () => {
    await castle.run("app", "add", "hello", "--image", "nginx:1.27");
    expect(await readPage(castle, "hello")).toBe("Welcome to nginx");
    const { url } = await castle.ask(z.object({ url: z.url() }), "open", "hello");
    expect((await run("curl", ["-sS", url])).stdout).toBe("Welcome to nginx");
  });

  it.each([
    ["helm", "https://charts.example.com/web", "release.yaml"],
    ["oci", "oci://registry.example.com/charts/web:1.0.0", "source.yaml"],
  ] as const)(
    "installs, upgrades and serves a chart from a repository of kind %s",
    async (kind, chart, file) => {
      await upstreams.pushChart(WEB_CHART, "1.0.0", kind);
      const values = await castle.file("values.yaml", { greeting: kind });
      await castle.run("app", "add", kind, "--chart", chart, "--values", values);
      expect(await readPage(castle, kind)).toContain(`${kind} from 1.0.0`);

      await upstreams.pushChart(WEB_CHART, "1.1.0", kind);
      const path = `clusters/${castle.name}/apps/${kind}/${file}`;
      await manifests.push(path, (await manifests.read(path)).replaceAll("1.0.0", "1.1.0"));
      await castle.run("reconcile");
      await expect.poll(() => readPage(castle, kind), EVENTUALLY).toContain(`${kind} from 1.1.0`);
      expect((await listApps(castle))[kind]).toMatchObject({
        version: expect.stringContaining("web@1.1.0"),
        addresses: [`https://${kind}.${castle.name}.lan/`],
      });
    },
  );

  it("installs, upgrades and serves metrics-server's own chart", async () => {
    await upstreams.pushChart(await part("metrics-server-chart"), "3.13.0", "helm");
    const values = await castle.file("values.yaml", {
      image: { tag: platformImages({}).metricsServer.split(":")[1] },
      args: ["--kubelet-insecure-tls"],
      apiService: { create: false },
      readinessProbe: { initialDelaySeconds: 0, periodSeconds: 2, httpGet: { path: "/livez" } },
      podLabels: { release: "first" },
    });
    const flags = ["--values", values, "--port", "443"];
    await castle.run(
      "app",
      "add",
      "usage",
      "--chart",
      "https://charts.example.com/metrics-server@3.13.0",
      ...flags,
    );
    const path = `clusters/${castle.name}/apps/usage/release.yaml`;
    await manifests.push(path, (await manifests.read(path)).replace(/(release"?: ?"?)first/, "$1second"));
    await castle.run("reconcile");
    expect(await castle.kubectl("-n", "usage", "get", "pods", "-l", "release=second")).toContain("Running");
    await expect.poll(() => readPage(castle, "usage"), EVENTUALLY).toContain("system:anonymous");
  });
}
