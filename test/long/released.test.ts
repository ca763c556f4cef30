import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { BlogCastle, type Released } from "../e2e/blog-castle.ts";
import { CastleCommand } from "../e2e/castle-command.ts";
import { bootsOf, nodesOf, systemsOf } from "../e2e/cluster.ts";
import { stopAfterFailure } from "../e2e/one-castle.ts";
import { countOrders, type PageVisit, visit } from "../e2e/page-visit.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { installRelease, RELEASE, releasedVersions } from "../fixtures/released-castle.ts";

const HOUR_MS = 3_600_000;

describe.skipIf(!canRunLab)(`a castle that ${RELEASE} has raised`, () => {
  let castle: CastleCommand;
  let blog: BlogCastle;
  let release: Released;
  let page: PageVisit;

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-released");
    castle.installation = await installRelease(join(castle.folder, RELEASE));
    blog = await BlogCastle.raise(castle, "nodes: { controlPlanes: { count: 1 } }\n");
    release = await blog.publish();
    page = await visit(castle, blog.ingress);
    await castle.run("backup");
    castle.installation = undefined;
  }, 2 * HOUR_MS);
  afterAll(() => castle.remove());
  stopAfterFailure();

  it("moves to cert-manager by castle up: no order, no restart, no visitor without the certificate", async () => {
    const nodes = await nodesOf(castle);
    const look = async () => ({
      orders: await countOrders(castle),
      boots: await bootsOf(castle, nodes),
      spec: await readFile(join(castle.folder, "castle.yaml"), "utf8"),
    });
    const before = await look();
    expect(before.orders).toBeGreaterThan(0);
    const leave = await blog.visitors({ interval: 200, duration: HOUR_MS });
    await castle.run("up");
    const { answers, failures } = await leave();
    expect(answers.length).toBeGreaterThan(100);
    expect(failures).toEqual({});
    expect(await look()).toEqual(before);
    expect(await visit(castle, blog.ingress)).toEqual(page);
    await castle.kubectl("-n", "site-blog", "wait", "certificates", "--all", "--for=condition=Ready");
    expect(await castle.kubectl("get", "deployments", "-A", "-o", "name")).not.toContain("acme");
  });

  it("keeps its versions, and has nothing left to change", async () => {
    const { talos, kubernetes } = releasedVersions;
    expect(await systemsOf(castle)).toEqual(Array(3).fill(`Talos (${talos}), ${kubernetes}`));
    expect(await castle.try("plan")).toMatchObject({ exitCode: 0 });
  });

  it("publishes its blog, and goes back to the release of before", async () => {
    const commit = await blog.write("After the move");
    expect(await blog.publish()).toMatchObject({ commit });
    expect(await blog.rollback(release.commit)).toMatchObject({ digest: release.digest });
  });

  it("comes back from the backup of before, with the same certificate", async () => {
    await castle.run("restore", "newest", "--yes");
    expect(await visit(castle, blog.ingress)).toEqual(page);
  });
});
