import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeAll, describe, expect, it } from "vitest";
import { canRunLab } from "../../fixtures/parts.ts";
import { BlogCastle, type Released } from "../../e2e/blog-castle.ts";
import { testNoLeaks } from "../../e2e/test-teardown.ts";
import { useCluster } from "../scenario.ts";
import { FIRST_RELEASE, home, openBlog } from "./cluster.ts";

describe.skipIf(!canRunLab)("a published blog", () => {
  const castle = useCluster(home);
  let blog: BlogCastle;
  let first: Released;
  let second: Released;

  beforeAll(async () => {
    blog = await openBlog(castle);
    first = await blog.publish();
  });

  it("builds, pushes and commits nothing when it is published again", async () => {
    const again = await blog.publish();
    expect(again).toMatchObject({
      digest: first.digest,
      manifests: { pushed: false, commit: first.manifests.commit },
    });
    expect(again.registry).toBeUndefined();
  });

  it("uploads only the changed layers when one page changes", async () => {
    await blog.write("One line more");
    expect((await castle.try("publish", "--dry-run")).exitCode).toBe(3);
    const result = await castle.try("publish", "-o", "json");
    second = await blog.publish();
    expect(JSON.parse(result.stdout)).toMatchObject({
      digest: second.digest,
      manifests: { previous: `${first.tag}@${first.digest}` },
      registry: { uploaded: { blobs: expect.any(Number) } },
    });
    expect(second.digest).not.toBe(first.digest);
    const { registry }: Released = JSON.parse(await readFile(join(castle.folder, FIRST_RELEASE), "utf8"));
    expect(JSON.parse(result.stdout).registry.uploaded.bytes).toBeLessThan(
      (registry?.uploaded.bytes ?? 0) / 4,
    );
  });

  it("uploads nothing when it is rolled back and published again", async () => {
    const back = await blog.rollback(first.commit.slice(0, 7));
    const forward = await blog.publish();
    expect(back).toMatchObject({ digest: first.digest, manifests: { pushed: true } });
    expect(back.registry).toBeUndefined();
    expect(forward).toMatchObject({ digest: second.digest, registry: { uploaded: { blobs: 0, bytes: 0 } } });
    expect(await castle.run("releases")).toMatch(new RegExp(`●  ${second.tag} .*\\n +${first.tag} `));
  });

  it("gets one commit from two concurrent publications, which both succeed", async () => {
    await blog.rollback(first.commit);
    const both = await Promise.all([blog.publish(), blog.publish()]);
    expect(new Set(both.map(({ manifests }) => manifests.commit)).size).toBe(1);
  });

  testNoLeaks(() => castle);
});
