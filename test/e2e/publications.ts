import { beforeAll, expect, it } from "vitest";
import { run } from "../../src/support/run.ts";
import { BlogCastle, type Released } from "./blog-castle.ts";
import type { CastleCommand } from "./castle-command.ts";

/** Publishes the example blog on a cluster with its platform and two workers. */
export function testFirstPublication(getCastle: () => CastleCommand, ingress: string): void {
  let castle: CastleCommand;
  let blog: BlogCastle;
  let first: Released;

  beforeAll(async () => {
    castle = getCastle();
    blog = await BlogCastle.on(castle, ingress);
  });

  it("is published from its commit, verified in every pod, and served at a URL for a local browser", async () => {
    first = await blog.publish();
    expect(first).toMatchObject({
      commit: await blog.git("rev-parse", "HEAD"),
      public: { url: `https://${blog.host}/` },
    });
    expect(first.pods).toHaveLength(2);
    for (const { imageId, files } of first.pods) {
      expect(imageId).toContain(first.digest);
      expect(files).toBeGreaterThan(1);
    }
    // Like a browser, curl takes *.localhost for this machine without DNS.
    expect(first.url).toMatch(/^http:\/\/blog\.localhost:\d+\/$/);
    const { stdout } = await run("curl", ["-sS", "-i", first.url]);
    expect(stdout).toMatch(new RegExp(`^HTTP/1.1 200[\\s\\S]*castle-release: ${first.tag}`, "i"));
  });

  it("has a repository that is created once and then left unchanged", async () => {
    const again = JSON.parse(await castle.run("lab", "source", "--from", "/nonexistent", "-o", "json"));
    expect(again).toMatchObject({ made: false, pushed: false, commit: first.commit });
  });
}
