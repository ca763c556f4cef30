import { expect, it } from "vitest";
import { sampleFiles } from "./sample.ts";

const file = (path: string, bytes: number) => ({ path, bytes, sha256: "" });

it("the sample contains the home page and small text files, but no large files", () => {
  const films = Array.from({ length: 20 }, (_, index) => file(`films/${index}.mp4`, 50_000_000));
  const pages = Array.from({ length: 20 }, (_, index) => file(`posts/${index}/index.html`, 9_000));
  const all = [...films, file("all.js", 3_000_000), file("index.html", 900_000), ...pages];
  const sample = sampleFiles(all).map(({ path }) => path);
  expect(sample).toHaveLength(8);
  expect(sample[0]).toBe("index.html");
  expect(sample.slice(1).every((path) => path.startsWith("posts/"))).toBe(true);
  // As the registry alone knows them.
  const unsized = sampleFiles(all.map(({ path }) => file(path, 0))).map(({ path }) => path);
  expect(unsized.filter((path) => path.endsWith(".mp4"))).toEqual([]);
});
