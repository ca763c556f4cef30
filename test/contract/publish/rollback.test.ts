import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { publish } from "../../../src/publish/publish.ts";
import { rollback } from "../../../src/publish/rollback.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { openRegistry, type TestRegistry } from "../../fixtures/registry.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";
import { COMMITS, MANIFEST, manifest, SITE, tagOf, World } from "./world.ts";

describe.skipIf(!canRunLab)("a release that is taken back", () => {
  let registry: TestRegistry;
  let world: World;
  let cluster: SimulatedCluster;

  beforeAll(async () => {
    registry = await openRegistry();
  });
  afterAll(() => registry?.close());
  beforeEach(async () => {
    world = await World.open(registry);
    cluster = await SimulatedCluster.open(world);
  });
  afterEach(async () => {
    cluster?.close();
    await world.close();
  });

  const delivery = () => world.delivery({ cluster: cluster.cluster });
  /** With --auto-rollback. */
  const attempt = async (commit: string) =>
    publish(await delivery(), world.options(commit, { autoRollback: true }));
  const [first, second, third] = [COMMITS.first, COMMITS.second, COMMITS.third].map(tagOf);

  it("--auto-rollback commits forward to the previous release and proves it", async () => {
    await attempt(COMMITS.first);
    cluster.refused.add(second ?? "");
    await expect(attempt(COMMITS.second)).rejects.toMatchObject({
      code: "publish/rollout",
      exitCode: 50,
      message: expect.stringMatching(
        new RegExp(`exceeded quota: small[^]*Rolled back: ${first} is live again`),
      ),
    });
    expect(await world.manifest()).toContain(`:${first}@sha256:`);
  });

  it("--auto-rollback also after a kill behind the commit: Git knows what was live before", async () => {
    await world.publish(COMMITS.first);
    await world.publish(COMMITS.second);
    cluster.refused.add(second ?? "");
    await expect(attempt(COMMITS.second)).rejects.toThrow(`Rolled back: ${first} is live again`);
  });

  it("--auto-rollback to a release that only has a tag, and none where there is nothing before", async () => {
    cluster.refused.add(first ?? "").add(second ?? "");
    await expect(attempt(COMMITS.first)).rejects.toThrow("Cannot roll back");
    const { digest } = await world.packed(COMMITS.first);
    const { bytes, descriptor } = await registry.client.manifest(world.repository, digest);
    await registry.client.pushManifest(world.repository, "blog-1111111", { bytes, descriptor });
    await world.remote.commit({ [MANIFEST]: manifest(`${SITE.image}:blog-1111111`) });
    await expect(attempt(COMMITS.second)).rejects.toThrow("Rolled back: blog-1111111 is live again");
    expect(await world.manifest()).toContain(`:blog-1111111@${digest}`);
  });

  it("--auto-rollback leaves alone what somebody published meanwhile", async () => {
    await attempt(COMMITS.first);
    cluster.refused.add(second ?? "");
    cluster.onRefused = async () => void (await world.publish(COMMITS.third));
    await expect(attempt(COMMITS.second)).rejects.toThrow(`${third} has replaced ${second} in the meantime`);
    expect(await world.manifest()).toContain(`:${third}@sha256:`);
  });

  it("rollback: Flux suspended is 10 before the commit", async () => {
    await world.publish(COMMITS.first);
    await world.publish(COMMITS.second);
    const before = await world.remote.commits();
    cluster.isSuspended = true;
    await expect(rollback(await delivery(), undefined)).rejects.toMatchObject({
      code: "publish/flux",
      exitCode: 10,
    });
    expect(await world.remote.commits()).toBe(before);
    cluster.isSuspended = false;
    expect(await rollback(await delivery(), undefined)).toMatchObject({ tag: first, outcome: "live" });
  });
});
