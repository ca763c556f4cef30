import { join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { pushImage } from "../../../src/clients/registry/image-push.ts";
import { publish } from "../../../src/features/publish/publish.ts";
import { rollback } from "../../../src/features/publish/rollback.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { openRegistry, type TestRegistry } from "../../fixtures/registry.ts";
import { writeFakeBase } from "../../fixtures/site-base.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";
import { COMMITS, MANIFEST, manifest, SITE, tagOf, World } from "./world.ts";

describe.skipIf(!canRunLab)("the rollback of a release", () => {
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

  it("with --auto-rollback commits the previous release and verifies it", async () => {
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

  it("with --auto-rollback finds the previous release in Git after an interrupted publication", async () => {
    await world.publish(COMMITS.first);
    await world.publish(COMMITS.second);
    cluster.refused.add(second ?? "");
    await expect(attempt(COMMITS.second)).rejects.toThrow(`Rolled back: ${first} is live again`);
  });

  it("with --auto-rollback accepts a release with only a tag, and fails without an earlier one", async () => {
    cluster.refused.add(first ?? "").add(second ?? "");
    await expect(attempt(COMMITS.first)).rejects.toThrow("Cannot roll back");
    const { digest } = await world.packed(COMMITS.first);
    const { bytes, descriptor } = await registry.client.manifest(world.repository, digest);
    await registry.client.pushManifest(world.repository, "blog-1111111", { bytes, descriptor });
    await world.remote.commit({ [MANIFEST]: manifest(`${SITE.image}:blog-1111111`) });
    await expect(attempt(COMMITS.second)).rejects.toThrow("Rolled back: blog-1111111 is live again");
    expect(await world.manifest()).toContain(`:blog-1111111@${digest}`);
  });

  it("with --auto-rollback restores and verifies the image of another pipeline", async () => {
    const layout = join(world.folder, "other");
    await writeFakeBase(layout);
    const digest = await pushImage(registry.client, layout, { repository: world.repository, tag: "v1.4" });
    await world.remote.commit({ [MANIFEST]: manifest(`${SITE.image}:v1.4`) });
    cluster.refused.add(first ?? "");
    await expect(attempt(COMMITS.first)).rejects.toThrow("Rolled back: v1.4 is live again");
    expect(await world.manifest()).toContain(`:v1.4@${digest}`);
  });

  it("with --auto-rollback does not replace a release that was published in the meantime", async () => {
    await attempt(COMMITS.first);
    cluster.refused.add(second ?? "");
    cluster.onRefused = async () => void (await world.publish(COMMITS.third));
    await expect(attempt(COMMITS.second)).rejects.toThrow(`${third} has replaced ${second} in the meantime`);
    expect(await world.manifest()).toContain(`:${third}@sha256:`);
  });

  it("exits with code 10 before the commit if Flux is suspended", async () => {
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
