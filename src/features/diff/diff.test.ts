import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { castle } from "../../../test/fixtures/cli-context.ts";
import { createRepository } from "../../../test/fixtures/diff-repository.ts";

const NAMESPACE = "apiVersion: v1\nkind: Namespace\nmetadata: { name: books }\n";
const CLAIM = "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: { name: shelf, namespace: books }\n";

it.each([
  ["deletes a namespace", "clusters/home/books.yaml", 3],
  ["deletes no namespace", "apps/photos/gallery.yaml", 0],
])("an outdated branch that %s is reported", async (_, removed, exitCode) => {
  const { cwd, env, git, commit } = createRepository();
  cpSync(join(import.meta.dirname, "../../../examples/tour"), cwd, { recursive: true });
  const first = commit({ "clusters/home/books.yaml": NAMESPACE });
  commit({ "clusters/home/shelf.yaml": CLAIM });
  git("switch", "-c", "old", first);
  rmSync(join(cwd, removed));

  const { stdout, exit = 0 } = await castle({ cwd, env }, "diff", "--offline");
  expect(stdout).toMatch(/Branch main: it has 1 later commit.*git merge main/);
  expect(exit).toBe(exitCode);
});
