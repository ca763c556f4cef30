import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { publish } from "../../../src/features/publish/publish.ts";
import { listReleases } from "../../../src/features/publish/history.ts";
import { rollback } from "../../../src/features/publish/rollback.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { openRegistry, type TestRegistry } from "../../fixtures/registry.ts";
import { COMMITS, MANIFEST, manifest, SITE, tagOf, World } from "./world.ts";

describe.skipIf(!canRunLab)("a release to the GitOps repository", () => {
  let registry: TestRegistry;
  let world: World;
  const stays = "is not live and nothing was changed";

  beforeAll(async () => {
    registry = await openRegistry();
  });
  afterAll(() => registry?.close());
  beforeEach(async () => {
    world = await World.open(registry);
  });
  afterEach(() => world.close());

  it("exits with code 40 if no image matches, and lists the closest ones with file and line", async () => {
    await world.remote.commit({ [MANIFEST]: manifest("registry.lan/tazlab/wiki:wiki-1111111") });
    const failed = world.publish(COMMITS.first);
    await expect(failed).rejects.toMatchObject({
      code: "gitops/image-missing",
      exitCode: 40,
      message: expect.stringContaining(`${MANIFEST}:12 registry.lan/tazlab/wiki:wiki-1111111`),
    });
    await expect(failed).rejects.toThrow(stays);
    expect(await world.tags()).toEqual([]);
  });

  it("exits with code 40 if two images match", async () => {
    await world.remote.commit({ "clusters/fortress/other.yaml": manifest(`${SITE.image}:blog-0000000`) });
    await expect(world.publish(COMMITS.first)).rejects.toMatchObject({
      code: "gitops/image-ambiguous",
      exitCode: 40,
      message: expect.stringMatching(/blog\.yaml:12 .*\n.*other\.yaml:12 /),
    });
  });

  it.each([
    ["alias", `x: &i ${SITE.image}:blog-0000000\nimage: *i\n`],
    ["anchor", `image: &i ${SITE.image}:blog-0000000\n`],
    ["duplicate-key", `image: ${SITE.image}:blog-0000000\nimage: ${SITE.image}:blog-0000000\n`],
    ["template", `image: ${SITE.image}:\${TAG}\n`],
    ["sops", `image: ${SITE.image}:blog-0000000\nsops: { mac: x }\n`],
  ])("exits with code 40 if the image is unsafe to edit, and names the rule: %s", async (rule, text) => {
    await world.remote.commit({ [MANIFEST]: text });
    await expect(world.publish(COMMITS.first)).rejects.toMatchObject({
      code: "gitops/image-unwritable",
      exitCode: 40,
      details: { rule },
    });
  });

  it("exits with code 40 before any push if Flux's image automation writes the line", async () => {
    const marked = manifest(`${SITE.image}:blog-12-0a1b2c3`).replace(
      "# written by castle",
      '# {"$imagepolicy": "flux-system:blog"}',
    );
    await world.remote.commit({ [MANIFEST]: marked });
    const failed = world.publish(COMMITS.first);
    await expect(failed).rejects.toMatchObject({
      code: "gitops/image-automated",
      exitCode: 40,
      hint: expect.stringContaining(`${MANIFEST}:12`),
    });
    expect(await world.tags()).toEqual([]);
  });

  it("preserves CRLF, a BOM, a missing final newline and other documents", async () => {
    const text =
      `\uFEFF${manifest(`${SITE.image}:blog-0000000`)}---\nkind: ConfigMap\nmetadata: { name: c }`.replaceAll(
        "\n",
        "\r\n",
      );
    await world.remote.commit({ [MANIFEST]: text });
    const { digest } = await world.publish(COMMITS.first);
    // Git's own output is decoded on its way here, a byte order mark included.
    expect((await world.manifest()).replace(/^\uFEFF/, "")).toBe(
      text.slice(1).replace("blog-0000000", `${tagOf(COMMITS.first)}@${digest}`),
    );
  });

  it("changes one file, in a commit that records the source, the digest and the previous tag", async () => {
    const receipt = await world.publish(COMMITS.first);
    expect(receipt).toMatchObject({
      outcome: "committed",
      manifests: { pushed: true, previous: "blog-0000000" },
    });
    const log = await world.remote.git("log", "-1", "--stat", "--format=%B", "main");
    expect(log).toContain(`Castle-Source: ${COMMITS.first}\n`);
    expect(log).toContain(`Castle-Digest: ${receipt.digest}\n`);
    expect(log).toContain("Castle-Previous: blog-0000000\n");
    expect(log).toMatch(/ 1 file changed, 1 insertion\(\+\), 1 deletion\(-\)/);
  });

  it("creates no commit if the manifest already has its digest", async () => {
    const first = await world.publish(COMMITS.first);
    const again = await world.publish(COMMITS.first);
    expect(await world.remote.commits()).toBe(2);
    expect(again).toMatchObject({ digest: first.digest, manifests: { pushed: false }, outcome: "committed" });
    expect(again.registry).toBeUndefined();
    expect(again.phases.find(({ step }) => step === "build")?.outcome).toBe("skipped");
  });

  it("fetches and plans again on the new tip if another push comes first", async () => {
    let others = 0;
    const { manifests, ...delivery } = await world.delivery();
    const { repository } = manifests;
    const commit = repository.commit.bind(repository);
    repository.commit = async (tip, change) => {
      others += 1;
      if (others <= 3) await world.remote.commit({ [`others/${others}.txt`]: "in between" });
      return commit(tip, change);
    };
    await publish({ ...delivery, manifests }, world.options(COMMITS.first));
    expect(others).toBe(4);
    expect(await world.manifest()).toContain(tagOf(COMMITS.first));
    expect(await world.remote.git("show", "main:others/3.txt")).toBe("in between");
  });

  it("exits with code 40 if another push has changed the same line", async () => {
    const { manifests, ...delivery } = await world.delivery();
    const { repository } = manifests;
    const commit = repository.commit.bind(repository);
    let raced = false;
    repository.commit = async (tip, change) => {
      if (!raced) await world.remote.commit({ [MANIFEST]: manifest(`${SITE.image}:${tagOf(COMMITS.side)}`) });
      raced = true;
      return commit(tip, change);
    };
    await expect(publish({ ...delivery, manifests }, world.options(COMMITS.second))).rejects.toMatchObject({
      code: "publish/diverged",
      exitCode: 40,
      message: expect.stringContaining(
        `${tagOf(COMMITS.second)} is in the registry but not in the GitOps repository`,
      ),
    });
    expect(await world.manifest()).toContain(tagOf(COMMITS.side));
  });

  it("exits with code 40 without a retry if a hook or branch protection declines the push", async () => {
    await world.remote.hook(
      "pre-receive",
      'echo "protected: ask the owner" >&2; echo x >> "$GIT_DIR/asked"; exit 1',
    );
    await expect(world.publish(COMMITS.first)).rejects.toMatchObject({
      code: "gitops/declined",
      exitCode: 40,
      message: expect.stringMatching(
        /protected: ask the owner[\s\S]*is in the registry but not in the GitOps repository/,
      ),
    });
    const { readFile } = await import("node:fs/promises");
    expect(await readFile(`${world.remote.path}/asked`, "utf8")).toBe("x\n");
  });

  it("exits with code 10 and suggests a rollback if its commit is an ancestor of the live one", async () => {
    await world.publish(COMMITS.second);
    await expect(world.publish(COMMITS.first)).rejects.toMatchObject({
      code: "publish/ancestor",
      exitCode: 10,
      message: expect.stringContaining("this is a rollback"),
      hint: expect.stringContaining("castle rollback"),
    });
  });

  it("succeeds twice with one commit if the same commit is published concurrently", async () => {
    const both = await Promise.all([world.publish(COMMITS.first), world.publish(COMMITS.first)]);
    expect(new Set(both.map(({ digest }) => digest)).size).toBe(1);
    // In one second both make the very same commit, and both get the answer that it is there.
    expect(new Set(both.map(({ manifests }) => manifests.commit)).size).toBe(1);
    expect(await world.remote.commits()).toBe(2);
  });

  it("is refused if a concurrent release of a commit that is not its ancestor comes first", async () => {
    await world.publish(COMMITS.first);
    const [second, side] = await Promise.allSettled([
      world.publish(COMMITS.second),
      world.publish(COMMITS.side),
    ]);
    const failed = [second, side].filter(({ status }) => status === "rejected");
    expect(failed).toHaveLength(1);
    expect(failed[0]).toMatchObject({ reason: { code: "publish/diverged" } });
    expect(await world.remote.commits()).toBe(3);
  });

  it("converges from the registry and Git when it is run again after an interruption", async () => {
    const cuts = [/\/blobs\//, /\/manifests\/sha256:/, /\/manifests\/blog-/];
    for (const cut of cuts) {
      const controller = new AbortController();
      world.front.fault = ({ method, path }) => {
        if (method !== "PUT" || !cut.test(path)) return undefined;
        controller.abort();
        return { kind: "cut", after: 10 };
      };
      const delivery = await world.delivery({ signal: controller.signal });
      await expect(publish(delivery, world.options(COMMITS.first))).rejects.toMatchObject({ exitCode: 130 });
    }
    world.front.fault = () => undefined;
    await world.publish(COMMITS.first);
    expect((await world.tags()).filter((tag) => tag.startsWith("blog-"))).toEqual([tagOf(COMMITS.first)]);
    expect(await world.remote.commits()).toBe(2);
  });

  describe("rollback", () => {
    it("to a SHA creates a new commit, without a rebuild or an upload", async () => {
      const first = await world.publish(COMMITS.first);
      await world.publish(COMMITS.second);
      const before = world.front.uploaded();
      const receipt = await rollback(await world.delivery(), COMMITS.first.slice(0, 7));
      expect(receipt).toMatchObject({
        action: "rollback",
        digest: first.digest,
        manifests: { pushed: true },
      });
      expect(await world.manifest()).toContain(`${tagOf(COMMITS.first)}@${first.digest}`);
      expect([world.front.uploaded() - before, await world.remote.commits()]).toEqual([0, 4]);
      // And forward again is a publication like any other, for which the registry has all.
      const again = await world.publish(COMMITS.second);
      expect([again.registry?.written, world.front.uploaded() - before]).toEqual([false, 0]);
    });

    it("without a SHA goes back one release each time", async () => {
      await world.publish(COMMITS.first);
      await world.publish(COMMITS.second);
      await world.publish(COMMITS.third);
      expect((await rollback(await world.delivery(), undefined)).tag).toBe(tagOf(COMMITS.second));
      expect((await rollback(await world.delivery(), undefined)).tag).toBe(tagOf(COMMITS.first));
    });

    it("recognizes seven-digit tags of earlier releases", async () => {
      const packed = await world.packed(COMMITS.first);
      await world.publish(COMMITS.first);
      const { bytes, descriptor } = await registry.client.manifest(world.repository, packed.digest);
      await registry.client.pushManifest(world.repository, "blog-1111111", { bytes, descriptor });
      await world.remote.commit({ [MANIFEST]: manifest(`${SITE.image}:blog-1111111`) });
      await world.publish(COMMITS.second);
      const known = await listReleases(await world.delivery());
      expect(known.map(({ tag, live }) => [tag, live])).toEqual([
        [tagOf(COMMITS.second), true],
        ["blog-1111111", false],
        [tagOf(COMMITS.first), false],
      ]);
    });

    it("refuses an overwritten image and an unknown release", async () => {
      await world.publish(COMMITS.first);
      const second = await world.publish(COMMITS.second);
      const { bytes, descriptor } = await registry.client.manifest(world.repository, second.digest);
      await registry.client.pushManifest(world.repository, tagOf(COMMITS.first), { bytes, descriptor });
      await expect(rollback(await world.delivery(), COMMITS.first)).rejects.toMatchObject({
        code: "publish/digest-changed",
        exitCode: 30,
        message: expect.stringContaining(`${tagOf(COMMITS.second)} stays live`),
      });
      expect(
        (await listReleases(await world.delivery())).find(({ tag }) => tag === tagOf(COMMITS.first))
          ?.registry,
      ).toBe("changed");
      await expect(rollback(await world.delivery(), "abcdef0")).rejects.toMatchObject({
        code: "publish/unknown-release",
        exitCode: 10,
      });
    });
  });
});
