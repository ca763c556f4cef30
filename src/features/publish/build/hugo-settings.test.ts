import { mkdir, mkdtemp, readdir, rm, utimes } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { remoteFolder, remoteUrls } from "./hugo-settings.ts";

it("Hugo may fetch from the hosts that castle.lock names, and from no other", () => {
  expect(remoteUrls()).toBe("none");
  const pattern = new RegExp(remoteUrls(["fonts.example.org", "files.lan:8080"]).replace("(?i)", ""), "i");
  for (const url of [
    "https://fonts.example.org/a.ttf",
    "http://FONTS.example.org:81/",
    "https://files.lan:8080",
  ])
    expect(url).toMatch(pattern);
  for (const url of [
    "https://fonts-example.org/",
    "https://fonts.example.org.evil.example/",
    "https://evil.example/https://fonts.example.org/",
    "http://files.lan/",
    "https://fonts.example.org:x@evil.example/",
  ])
    expect(url).not.toMatch(pattern);
});

it("remote resources are cached per commit, and deleted after a month without use", async () => {
  const cache = await mkdtemp(join(tmpdir(), "castle-remote-"));
  try {
    const now = Date.parse("2026-03-01T00:00:00Z");
    const folder = await remoteFolder(cache, "aaaa", now);
    await mkdir(join(folder, "kept"));
    const [old, recent] = [new Date(now - 31 * 86_400_000), new Date(now - 29 * 86_400_000)];
    await utimes(await remoteFolder(cache, "bbbb", now), old, old);
    await utimes(await remoteFolder(cache, "cccc", now), recent, recent);
    await utimes(folder, old, old);
    expect(await remoteFolder(cache, "aaaa", now)).toBe(folder);
    expect(await readdir(join(cache, "hugo-remote"))).toEqual(["aaaa", "cccc"]);
    expect(await readdir(folder)).toEqual(["kept"]);
  } finally {
    await rm(cache, { recursive: true, force: true });
  }
});
