import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { Upstreams } from "../fixtures/upstreams.ts";
import { plantBrokenApps, testBrokenApps } from "./apps/broken.ts";
import { testFailures } from "./apps/failures.ts";
import { listApps, readPage, testInstalls, trustUpstreams } from "./apps/installs.ts";
import { expectLoadedPage, testLoad } from "./apps/load.ts";
import { testOwnController } from "./apps/own-controller.ts";
import { expectOwnKeyDecrypts, testOwnKey } from "./apps/own-key.ts";
import { expectFoldersApplied, testFolders, TREE } from "./apps/folders.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { ManifestsClone } from "./manifests-clone.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { countOrders } from "./page-visit.ts";
import { testTeardown } from "./test-teardown.ts";

const NAME = "t-apps";
const FOLDER = `clusters/${NAME}`;

const renderSpec = (gitops: string) => `gitops: { ${gitops} }
nodes: { controlPlanes: { count: 1 }, workers: { count: 1 } }
monitoring: { metricsServer: true }
`;

describe.skipIf(!canRunLab)("applications in a lab", () => {
  let castle: CastleCommand;
  let upstreams: Upstreams;
  let manifests: ManifestsClone;

  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    upstreams = await Upstreams.start(castle.folder);
    Object.assign(castle.env, upstreams.env);
    await castle.spec(renderSpec(`apps: [${FOLDER}/apps/*, ${TREE}]`));
    await castle.run("up", "--install-tools");
    manifests = await ManifestsClone.open(castle);
    await manifests.push(`${TREE}/README.md`, "");
    await trustUpstreams(castle, upstreams);
    await manifests.pushBranch("without-apps");
    await castle.run("reconcile");
  });
  afterAll(async () => {
    await upstreams.close();
    await castle.remove();
  });

  stopAfterFailure();

  testInstalls(
    () => castle,
    () => upstreams,
  );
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
    const names = Object.keys(await listApps(castle));
    expect(names).toEqual(expect.arrayContaining(["hello", "helm", "oci", "usage"]));
    const orders = await countOrders(castle);
    const removeBroken = await plantBrokenApps(castle);
    upstreams.requests.length = 0;
    await castle.run("replace", `${NAME}-worker-1`, "--yes");
    await castle.run("rebuild", "--yes");
    const ready = Object.fromEntries(names.map((name) => [name, { state: "ready" }]));
    await expect.poll(() => listApps(castle), EVENTUALLY).toMatchObject(ready);
    const pages = { hello: "Welcome", helm: "from 1.1.0", oci: "from 1.1.0", usage: "system:anonymous" };
    for (const [name, text] of Object.entries(pages))
      await expect.poll(() => readPage(castle, name), EVENTUALLY).toContain(text);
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
      .poll(() => listApps(castle), EVENTUALLY)
      .toMatchObject({ helm: { folder: "moved/apps/helm", state: "ready" } });
    expect(await readPods()).toBe(before);
    await expectFoldersApplied(castle);
  });

  testTeardown(() => castle);
});
