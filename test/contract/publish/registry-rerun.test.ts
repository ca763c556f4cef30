import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { pushImage } from "../../../src/clients/registry/image-push.ts";
import { adoptPushedImage } from "../../../src/features/publish/delivery/pushed-image.ts";
import { pushRelease } from "../../../src/features/publish/delivery/registry-push.ts";
import { planRelease } from "../../../src/features/publish/publish-plan.ts";
import { publish } from "../../../src/features/publish/publish.ts";
import { releaseAnnotations } from "../../../src/features/publish/release.ts";
import { rollback } from "../../../src/features/publish/rollback.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { openRegistry, type TestRegistry } from "../../fixtures/registry.ts";
import { COMMITS, tagOf, World } from "./world.ts";

describe.skipIf(!canRunLab)("a site that never builds to the same bytes", () => {
  let registry: TestRegistry;
  let world: World;
  let builds = 0;
  const tag = tagOf(COMMITS.first);
  const build = () => {
    builds += 1;
    return world.packed(COMMITS.first, { "index.html": `<p>Build ${builds}</p>` });
  };
  const run = async () => publish(await world.delivery(), world.options(COMMITS.first, { build }));
  const plan = async () => planRelease(await world.delivery(), world.options(COMMITS.first, { build }));
  const readTag = () => registry.client.digest(world.repository, tag);
  const writeTag = (layout: string) =>
    pushImage(registry.client, layout, { repository: world.repository, tag });
  const pushOnly = async () => {
    const packed = await build();
    await pushRelease(await world.delivery(), packed);
    return packed;
  };

  beforeAll(async () => {
    registry = await openRegistry();
  });
  afterAll(() => registry?.close());
  beforeEach(async () => {
    world = await World.open(registry);
  });
  afterEach(() => world.close());

  it("is planned and published with the image that an interrupted run pushed", async () => {
    const { digest } = await pushOnly();
    expect(await plan()).toMatchObject({ digest, same: false, push: { blobs: 0 } });
    expect(await run()).toMatchObject({
      digest,
      registry: { written: false, uploaded: { bytes: 0 } },
      warnings: [expect.stringContaining("differs in index.html")],
    });
    expect(await world.manifest()).toContain(`${tag}@${digest}`);
    expect(await plan()).toMatchObject({ digest, same: true, changed: [] });
  });

  it("is verified against the files of that image", async () => {
    const { digest, files } = await pushOnly();
    const { facts } = await adoptPushedImage(await world.delivery(), await build(), digest);
    expect(facts.files.map(({ sha256 }) => sha256)).toEqual(files.map(({ sha256 }) => sha256));
    expect(facts.imageIds).toContain(digest);
  });

  it.each([
    ["another commit", "layout"],
    ["another builder", "base"],
  ] as const)("rejects and keeps the image of %s", async (_what, image) => {
    await writeTag((await world.packed(COMMITS.second))[image]);
    const digest = await readTag();
    for (const attempt of [plan, run]) {
      await expect(attempt()).rejects.toMatchObject({
        code: "publish/tag-taken",
        exitCode: 30,
        message: expect.stringContaining("nothing was changed: blog-0000000 stays live"),
      });
    }
    expect([await readTag(), await world.remote.commits()]).toEqual([digest, 1]);
  });

  it("rejects an image of another part of the repository", async () => {
    const { digest } = await pushOnly();
    const built = await build();
    const annotations = { ...built.annotations, [releaseAnnotations.selection]: "other" };
    await expect(adoptPushedImage(await world.delivery(), { ...built, annotations }, digest)).rejects.toThrow(
      "different source folder or skipSubmodules",
    );
  });

  it("rejects a tag that was overwritten after its release", async () => {
    await run();
    await writeTag((await build()).layout);
    await expect(run()).rejects.toThrow("the tag was overwritten");
  });

  it("can be rolled back to after the registry lost its first image", async () => {
    const { digest } = await run();
    await fetch(`${registry.endpoint}/v2/${world.repository}/manifests/${digest}`, { method: "DELETE" });
    const rebuilt = await pushOnly();
    await run();
    await world.publish(COMMITS.second);
    expect(await rollback(await world.delivery(), undefined)).toMatchObject({ digest: rebuilt.digest });
  });

  it("has the same image in Git and under the tag after concurrent runs", async () => {
    const results = await Promise.allSettled([run(), run()]);
    for (const result of results.filter((one) => one.status === "rejected")) {
      expect(result.reason).toMatchObject({ code: "publish/superseded" });
    }
    expect(await world.manifest()).toContain(`${tag}@${await readTag()}`);
  });
});
