import { describe, expect, it } from "vitest";
import type { FileCommit } from "../../clients/git/file-history.ts";
import { collectReleases, findPreviousRelease } from "./history.ts";

const [A, B, C] = ["blog-aaaaaaaaaaaa", "blog-bbbbbbbbbbbb", "blog-cccccccccccc"] as const;
const digestOf = (tag: string) => `sha256:${tag.slice(5, 6).repeat(64)}`;

const SITE = { name: "blog", image: "registry.lan/blog" };

/** In these commits, the blob's name is its content. */
const byCastle = (tag: string, verb = "back to"): FileCommit => ({
  commit: "0".repeat(40),
  at: "2026-01-01T00:00:00Z",
  message: [
    `blog: ${verb} ${tag}\n`,
    "Castle-Site: blog",
    `Castle-Source: ${tag.slice(5)}`,
    `Castle-Image: registry.lan/blog:${tag}`,
    `Castle-Digest: ${digestOf(tag)}`,
  ].join("\n"),
  blob: `image: registry.lan/blog:${tag}@${digestOf(tag)}`,
});
const byOther = (blob: string): FileCommit => ({ ...byCastle(A), message: "By hand", blob });
const byHand = (tag: string) => byOther(`image: registry.lan/blog:${tag}`);

/** @param past oldest first; the last is live */
function findPrevious(
  past: readonly FileCommit[],
  live: { readonly tag?: string; readonly digest?: string },
) {
  const contents = new Map(past.map(({ blob }) => [blob, Buffer.from(blob)]));
  const releases = collectReleases(SITE, past.toReversed(), contents);
  return findPreviousRelease({ releases, live: { tag: live.tag, digest: live.digest } });
}
const before = (...args: Parameters<typeof findPrevious>) => findPrevious(...args)?.tag;

describe("the release before the live one", () => {
  it("is the one that was live before it, not one that was rolled back", () => {
    const past = [A, B, A, C].map((tag) => byCastle(tag));
    expect(before(past, { tag: C })).toBe(A);
    // Gone back to A once more: there is nothing before it, and no way forward to B or C.
    expect(before([...past, byCastle(A)], { tag: A })).toBeUndefined();
  });

  it("is two releases back after two rollbacks", () => {
    expect(
      before(
        [A, B, C].map((tag) => byCastle(tag)),
        { tag: C },
      ),
    ).toBe(B);
    expect(
      before(
        [A, B, C, B].map((tag) => byCastle(tag)),
        { tag: B },
      ),
    ).toBe(A);
  });

  it("is found if it was committed by hand, or if the live one has only a digest", () => {
    expect(before([byHand(A), byCastle(B)], { tag: B })).toBe(A);
    expect(before([byHand(A), byCastle(B)], { digest: digestOf(B) })).toBe(A);
  });

  it.each([
    ["image: registry.lan/blog:v1.2.3", { tag: "v1.2.3", commit: "" }],
    [
      "image: registry.lan/blog:main-9f8e7d6-1767225600",
      { tag: "main-9f8e7d6-1767225600", commit: "9f8e7d6" },
    ],
    [`image: registry.lan/blog@${digestOf(A)}`, { tag: "", digest: digestOf(A) }],
    [`image: registry.lan/blog:latest@${digestOf(A)}`, { tag: "latest", digest: digestOf(A) }],
    ['images: [{ name: registry.lan/blog, newTag: "57" }]', { tag: "57" }],
    ["image: { repository: registry.lan/blog, tag: 2026.01.31 }", { tag: "2026.01.31" }],
    ["a: { image: registry.lan/blog:7 }\nb: { image: registry.lan/proxy:blog-ccccccc }", { tag: "7" }],
  ])("is another pipeline's image: %s", (text, release) => {
    expect(findPrevious([byHand("v0.9"), byOther(text), byCastle(B)], { tag: B })).toMatchObject(release);
  });

  it("is not a placeholder, or the live image after another edit of its file", () => {
    expect(before([byHand("blog-0000000"), byCastle(B)], { tag: B })).toBeUndefined();
    const edit = byOther(`images: [{ name: registry.lan/blog, digest: "${digestOf(B)}" }]`);
    expect(before([byHand(A), byCastle(B), edit], { digest: digestOf(B) })).toBe(A);
  });

  it("is the one that it replaced last, if it was published twice", () => {
    const past = [byHand("v1.0"), byCastle(B, "release"), byHand("v1.1"), byCastle(B, "release")];
    expect(before(past, { tag: B })).toBe("v1.1");
    expect(before([...past, byCastle(B, "release")], { tag: B })).toBe("v1.1");
  });
});
