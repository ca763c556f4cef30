import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { z } from "zod";
import { appShape } from "../../src/cluster/platform/apps/app.ts";
import { platformImages } from "../../src/manifests/platform/components.ts";
import { run } from "../../src/support/run.ts";
import { canRunLab, part } from "../fixtures/parts.ts";
import { Upstreams } from "../fixtures/upstreams.ts";
import { plantBrokenApps, testBrokenApps } from "./apps/broken.ts";
import { testFailures } from "./apps/failures.ts";
import { expectLoadedPage, testLoad } from "./apps/load.ts";
import { testMetrics } from "./apps/metrics.ts";
import { testOwnController } from "./apps/own-controller.ts";
import { expectOwnKeyDecrypts, testOwnKey } from "./apps/own-key.ts";
import { expectFoldersApplied, testFolders, TREE } from "./apps/folders.ts";
import { testChartFromGit, WEB_CHART } from "./apps/web-chart.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { ManifestsClone } from "./manifests-clone.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { countOrders, fetchPage } from "./page-visit.ts";
import { testTeardown } from "./test-teardown.ts";

const NAME = "t-apps";
const FOLDER = `clusters/${NAME}`;
const INGRESS = "192.168.1.230";

const renderSpec = (gitops: string) => `gitops: { ${gitops} }
nodes: { controlPlanes: { count: 1 }, workers: { count: 1 } }
monitoring: { metricsServer: true }
`;
const appsShape = z.object({ apps: z.array(appShape) });

describe.skipIf(!canRunLab)("applications in a lab", () => {
  let castle: CastleCommand;
  let upstreams: Upstreams;
  let manifests: ManifestsClone;
  const readPage = async (name: string) => (await fetchPage(castle, INGRESS, `${name}.${NAME}.lan`)).body;
  const listApps = async () => {
    const { apps } = appsShape.parse(JSON.parse((await castle.try("app", "list", "-o", "json")).stdout));
    return Object.fromEntries(apps.filter(({ platform }) => !platform).map((app) => [app.name, app]));
  };

  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    upstreams = await Upstreams.start(castle.folder);
    Object.assign(castle.env, upstreams.env);
    await upstreams.pushImage("nginx:1.27", { page: "Welcome to nginx" });
    await upstreams.pushImage("registry.example.com/team/web:1");
    await castle.spec(renderSpec(`apps: [${FOLDER}/apps/*, ${TREE}]`));
    await castle.run("up", "--install-tools");
    manifests = await ManifestsClone.open(castle);
    await manifests.pushFiles({
      [`${TREE}/README.md`]: "",
      [`${FOLDER}/overrides/flux-system/kustomization.yaml`]: JSON.stringify({
        apiVersion: "kustomize.config.k8s.io/v1alpha1",
        kind: "Component",
        patches: [{ patch: JSON.stringify(upstreams.trustPatch) }],
      }),
    });
    await manifests.pushBranch("without-apps");
    await castle.run("reconcile");
  });
  afterAll(async () => {
    await upstreams.close();
    await castle.remove();
  });

  stopAfterFailure();

  it("runs an image of Docker Hub, and opens it in a browser", async () => {
    await castle.run("app", "add", "hello", "--image", "nginx:1.27");
    expect(await readPage("hello")).toBe("Welcome to nginx");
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
      expect(await readPage(kind)).toContain(`${kind} from 1.0.0`);

      await upstreams.pushChart(WEB_CHART, "1.1.0", kind);
      const path = `${FOLDER}/apps/${kind}/${file}`;
      await manifests.push(path, (await manifests.read(path)).replaceAll("1.0.0", "1.1.0"));
      await castle.run("reconcile");
      await expect.poll(() => readPage(kind), EVENTUALLY).toContain(`${kind} from 1.1.0`);
      expect((await listApps())[kind]).toMatchObject({
        version: expect.stringContaining("web@1.1.0"),
        addresses: [`https://${kind}.${NAME}.lan/`],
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
    const path = `${FOLDER}/apps/usage/release.yaml`;
    await manifests.push(path, (await manifests.read(path)).replace(/(release"?: ?"?)first/, "$1second"));
    await castle.run("reconcile");
    expect(await castle.kubectl("-n", "usage", "get", "pods", "-l", "release=second")).toContain("Running");
    await expect.poll(() => readPage("usage"), EVENTUALLY).toContain("system:anonymous");
  });

  testChartFromGit(() => castle, INGRESS);
  testMetrics(() => castle);
  testFolders(() => castle);
  testOwnKey(() => castle);
  testOwnController(() => castle);
  testLoad(() => castle);
  describe("with everyday failures", () => {
    testFailures(
      () => castle,
      () => upstreams,
    );
  });
  describe("with broken applications", () => {
    testBrokenApps(() => castle);
  });

  it("replaces a node and rebuilds beside broken applications, and all others come back", async () => {
    const names = Object.keys(await listApps());
    expect(names).toEqual(expect.arrayContaining(["hello", "helm", "oci", "usage"]));
    const orders = await countOrders(castle);
    const removeBroken = await plantBrokenApps(castle);
    upstreams.requests.length = 0;
    await castle.run("replace", `${NAME}-worker-1`, "--yes");
    await castle.run("rebuild", "--yes");
    const ready = Object.fromEntries(names.map((name) => [name, { state: "ready" }]));
    await expect.poll(listApps, EVENTUALLY).toMatchObject(ready);
    const pages = { hello: "Welcome", helm: "from 1.1.0", oci: "from 1.1.0", usage: "system:anonymous" };
    for (const [name, text] of Object.entries(pages))
      await expect.poll(() => readPage(name), EVENTUALLY).toContain(text);
    await expectLoadedPage(castle, "oci");
    await expectOwnKeyDecrypts(castle);
    await expectFoldersApplied(castle);
    expect(await countOrders(castle)).toBe(orders);
    // The new nodes got the layers from the cache.
    expect(upstreams.requests.filter((line) => /(nginx|team\/web)\/blobs/.test(line))).toEqual([]);
    await removeBroken();
  });

  it("deletes no application when gitops.apps, branch or path is edited", async () => {
    const readPods = () =>
      castle.kubectl("-n", "helm", "get", "pods", "-o", "jsonpath={.items[*].metadata.uid}");
    const before = await readPods();
    for (const gitops of [`apps: [${TREE}]`, "branch: without-apps"]) {
      await castle.spec(renderSpec(gitops));
      expect(await castle.try("up")).toMatchObject({
        exitCode: 3,
        stderr: expect.stringContaining("platform/apps-dropped"),
      });
    }
    await castle.spec(renderSpec("path: moved"));
    await castle.run("up");
    await expect
      .poll(listApps, EVENTUALLY)
      .toMatchObject({ helm: { folder: "moved/apps/helm", state: "ready" } });
    expect(await readPods()).toBe(before);
    await expectFoldersApplied(castle);
  });

  testTeardown(() => castle);
});
