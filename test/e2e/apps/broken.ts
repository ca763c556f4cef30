import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { z } from "zod";
import { appShape } from "../../../src/cluster/platform/apps/app.ts";
import { renderScaffold } from "../../../src/manifests/platform/overrides.ts";
import { BlogCastle } from "../blog-castle.ts";
import { type CastleCommand, EVENTUALLY } from "../castle-command.ts";
import { ManifestsClone } from "../manifests-clone.ts";

const UNKNOWN_KIND =
  "apiVersion: example.org/v1\nkind: Widget\nmetadata: { name: one, namespace: default }\n";
const FLUX_ERROR = 'no matches for kind "Widget"';
const NAMES = ["broken-chart", "broken-pods", "broken-yaml"];

const statusShape = z.object({
  platform: z.object({ ingress: z.object({ address: z.string() }), applications: z.array(appShape) }),
});

/** A crash loop under a budget, a missing image and a Pending claim, all in a namespace of the platform. */
const renderPods = (siteImage: string) => `
apiVersion: apps/v1
kind: Deployment
metadata: { name: broken-pods, namespace: kube-system }
spec:
  selector: { matchLabels: { app: broken-pods } }
  template:
    metadata: { labels: { app: broken-pods } }
    spec:
      containers:
        - name: crash
          image: castle.local/placeholder:v1
          command: [/missing]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: broken-pods, namespace: kube-system }
spec: { minAvailable: 1, selector: { matchLabels: { app: broken-pods } } }
---
apiVersion: v1
kind: Service
metadata: { name: broken-pods, namespace: kube-system }
spec: { type: LoadBalancer, selector: { app: broken-pods }, ports: [{ port: 80 }] }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: broken-image, namespace: kube-system }
spec:
  selector: { matchLabels: { app: broken-image } }
  template:
    metadata: { labels: { app: broken-image } }
    spec: { containers: [{ name: web, image: "${siteImage}:missing" }] }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: broken-pods, namespace: kube-system }
spec: { storageClassName: missing, accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Mi } } }
`;

const renderRelease = (chart: string) => `
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: { name: broken-chart, namespace: flux-system }
spec:
  interval: 10m
  chart: { spec: { chart: ./${chart}, sourceRef: { kind: GitRepository, name: castle-apps } } }
`;

async function listBroken(castle: CastleCommand): Promise<readonly string[]> {
  const { applications } = (await castle.ask(statusShape, "status")).platform;
  return applications.flatMap(({ name, state }) => (NAMES.includes(name) ? [`${name}: ${state}`] : []));
}

/** Pushes three broken applications that name the blog's image. @returns a function that removes them */
export async function plantBrokenApps(castle: CastleCommand): Promise<() => Promise<void>> {
  const apps = `clusters/${castle.name}/apps`;
  const image = `registry.lan/${castle.name}/blog`;
  const clone = await ManifestsClone.open(castle);
  await clone.pushFiles({
    [`${apps}/broken-pods/all.yaml`]: renderPods(image),
    [`${apps}/broken-yaml/all.yaml`]: `image: ${image}:v1\nkind: [\n`,
    [`${apps}/broken-chart/kustomization.yaml`]: "resources: [release.yaml]\n",
    [`${apps}/broken-chart/release.yaml`]: renderRelease(`${apps}/broken-chart/chart`),
    [`${apps}/broken-chart/chart/Chart.yaml`]: "apiVersion: v2\nname: broken\nversion: 1.0.0\n",
    [`${apps}/broken-chart/chart/templates/pod.yaml`]: `image: ${image}:{{ required "set a tag" .Values.tag }}\n`,
  });
  expect((await castle.try("reconcile")).stderr).toMatch(
    /An application failed: .*(?:BuildFailed|set a tag)/,
  );
  const states = ["broken-chart: failed", "broken-pods: not ready", "broken-yaml: failed"];
  await vi.waitFor(async () => expect(await listBroken(castle)).toEqual(states), EVENTUALLY);
  return async () => {
    await clone.pushFiles(Object.fromEntries(NAMES.map((name) => [`${apps}/${name}`, undefined])));
    await castle.run("reconcile");
    expect(await listBroken(castle)).toEqual([]);
  };
}

export function testBrokenApps(getCastle: () => CastleCommand): void {
  let castle: CastleCommand;
  let blog: BlogCastle;
  let clone: ManifestsClone;
  let remove: (() => Promise<void>) | undefined;

  beforeAll(async () => {
    castle = getCastle();
    blog = await BlogCastle.on(castle, (await castle.ask(statusShape, "status")).platform.ingress.address);
    clone = await ManifestsClone.open(castle);
    remove = await plantBrokenApps(castle);
  });
  afterAll(() => remove?.());

  /** Runs the work while a component's overrides have an unknown kind. */
  async function withBrokenOverride(component: string, work: () => Promise<void>): Promise<void> {
    const folder = `clusters/${castle.name}/overrides/${component}`;
    const [list, widget] = [`${folder}/kustomization.yaml`, `${folder}/widget.yaml`];
    const before = await clone.read(list);
    await clone.pushFiles({
      [list]: `${renderScaffold(component)}resources: [widget.yaml]\n`,
      [widget]: UNKNOWN_KIND,
    });
    try {
      await work();
    } finally {
      await clone.pushFiles({ [list]: before, [widget]: undefined });
      expect(await castle.run("reconcile")).toContain("Application broken-chart has failed");
    }
  }

  it("up succeeds beside broken applications, and names them", async () => {
    const output = await castle.run("up");
    expect(output).toMatch(/Application broken-chart has failed[\s\S]*not ready yet: .*broken-pods/);
    expect(output).not.toContain("not healthy");
  });

  it("status and health distinguish broken applications from the platform", async () => {
    expect(await castle.run("status")).toMatch(
      /is healthy[\s\S]*APPLICATION[\s\S]*broken-pods +not ready[\s\S]*castle doctor/,
    );
    const { exitCode, stdout } = await castle.try("health");
    expect(exitCode).toBe(3);
    expect(stdout).toContain("Deployment kube-system/broken-image (application broken-pods)");
    expect(stdout).toMatch(/\(application broken-chart\).*set a tag/);
  });

  it("publish quotes Flux's error for a broken override of the sites", async () => {
    await blog.write("Beside a broken override");
    await withBrokenOverride("sites", async () => {
      const { stderr } = await castle.try("publish");
      expect(stderr).toContain("publish/flux");
      expect(stderr).toContain(FLUX_ERROR);
    });
  });

  it("reconcile quotes Flux's error for the ingress, and publish succeeds beside the failures", async () => {
    const commit = await blog.write("Beside broken applications");
    await withBrokenOverride("traefik", async () => {
      expect(await castle.try("reconcile")).toMatchObject({
        exitCode: 1,
        stderr: expect.stringContaining(FLUX_ERROR),
      });
      expect(await blog.publish()).toMatchObject({ commit, outcome: "live" });
    });
  });
}
