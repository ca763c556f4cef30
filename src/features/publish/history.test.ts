import { describe, expect, it } from "vitest";
import type { FileCommit } from "../../clients/git/file-history.ts";
import { collectReleases, findPreviousRelease } from "./history.ts";

const [A, B, C] = ["blog-aaaaaaaaaaaa", "blog-bbbbbbbbbbbb", "blog-cccccccccccc"] as const;
const digestOf = (tag: string) => `sha256:${tag.slice(5, 6).repeat(64)}`;

const byCastle = (tag: string): FileCommit => ({
  commit: "0".repeat(40),
  at: "2026-01-01T00:00:00Z",
  message: [
    `blog: ${tag}\n`,
    "Castle-Site: blog",
    `Castle-Source: ${tag.slice(5)}`,
    `Castle-Image: registry.lan/blog:${tag}`,
    `Castle-Digest: ${digestOf(tag)}`,
  ].join("\n"),
  added: [`image: registry.lan/blog:${tag}@${digestOf(tag)}`],
});
const byHand = (tag: string): FileCommit => ({
  ...byCastle(tag),
  message: "By hand",
  added: [`image: registry.lan/blog:${tag}`],
});

/** @param past oldest first; the last is live */
function before(past: readonly FileCommit[], live: { readonly tag?: string; readonly digest?: string }) {
  const releases = collectReleases("blog", past.toReversed());
  return findPreviousRelease({ releases, live: { tag: live.tag, digest: live.digest } })?.tag;
}

describe("the release before the live one", () => {
  it("is the one that was live before it, not one that was rolled back", () => {
    const past = [A, B, A, C].map(byCastle);
    expect(before(past, { tag: C })).toBe(A);
    // Gone back to A once more: there is nothing before it, and no way forward to B or C.
    expect(before([...past, byCastle(A)], { tag: A })).toBeUndefined();
  });

  it("is two releases back after two rollbacks", () => {
    expect(before([A, B, C].map(byCastle), { tag: C })).toBe(B);
    expect(before([A, B, C, B].map(byCastle), { tag: B })).toBe(A);
  });

  it("is found if it was committed by hand, or if the live one has only a digest", () => {
    expect(before([byHand(A), byCastle(B)], { tag: B })).toBe(A);
    expect(before([byHand(A), byCastle(B)], { digest: digestOf(B) })).toBe(A);
  });
});
