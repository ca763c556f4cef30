import { afterEach, beforeEach, expect, it } from "vitest";
import { GitRemote } from "../../../test/fixtures/git-remote.ts";

let remote: GitRemote;

beforeEach(async () => {
  remote = await GitRemote.create();
});
afterEach(() => remote.remove());

const manifest = (tag: string) => `kind: Deployment
metadata: { name: web }
spec:
  replicas: 2
  image: ${tag}
`;

it("a file's history continues across a move to another folder", async () => {
  await remote.commit({ "old/blog.yaml": manifest("one") });
  await remote.commit({ "old/blog.yaml": manifest("two") });
  await remote.commit({ "old/blog.yaml": undefined, "new/blog.yaml": manifest("two") });
  await remote.commit({ "new/blog.yaml": manifest("three") });
  const repository = await remote.open();
  const past = await repository.fileHistory(await repository.fetchTip(), "new/blog.yaml");
  const contents = await repository.contents(past.map(({ blob }) => blob));
  expect(past.map(({ blob }) => contents.get(blob)?.toString())).toEqual(
    ["three", "two", "two", "one"].map(manifest),
  );
});
