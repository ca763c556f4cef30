import { expect, it } from "vitest";
import { createHistory, workload } from "../../../test/fixtures/flux-files.ts";

it.each(["text", "json"])("prints a repository's text inertly as %s", async (format) => {
  const name = String.raw`"a\e[31m\n::error::b ##[error]c"`;
  const { run } = createHistory({
    "map.yaml": `{apiVersion: v1, kind: ConfigMap, metadata: {name: ${name}, labels: {${name}: a}}}`,
    "::warning::a.yaml": workload("shop/a", { image: "a:latest" }),
    "b\u001B[2J\n::error::b.yaml": workload("shop/b", { image: "b:latest" }),
  });
  const { stdout, exit } = await run("doctor", ".", "-o", format);
  expect(exit).toBe(3);
  expect(stdout).toContain("::error::b");
  expect(stdout).not.toMatch(/^\s*::|##\[|\\u001b|[^\P{Cc}\n]/mu);
});

it("prints a command that opens a file with any name", async () => {
  const { run } = createHistory({ "a  b\u001B.yaml": workload("shop/a", { image: "a:latest" }) });
  expect((await run("doctor", ".")).stdout).toContain(String.raw`+2 $'a  b\x1b.yaml'`);
});

it("fails if the paths have nothing to check", async () => {
  const { run } = createHistory({ "notes/a.md": "a", "shop/a.yaml": workload("shop/a") });
  expect(await run("doctor", "notes")).toEqual({
    exit: 3,
    stdout: expect.stringMatching(/found nothing to check in notes;.*\nNothing was checked/),
  });
  expect((await run("doctor", "notes", "shop")).exit).toBe(0);
});
