import { mkdir, readFile, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { GitRemote, gitEnvironment } from "../../../test/fixtures/git-remote.ts";
import { run } from "../../support/run.ts";
import { Secret } from "../../support/secret.ts";
import { ensureClone } from "./user-clone.ts";

let remote: GitRemote;
let folder: string;
beforeEach(async () => {
  remote = await GitRemote.create();
  await remote.commit({ "clusters/fortress/own.yaml": "mine\n" });
  folder = join(remote.folder, "clone");
});
afterEach(() => remote.remove());

const clone = () =>
  ensureClone({
    folder,
    remote: { url: remote.url, branch: "main", username: "castle", password: new Secret("token") },
    environment: gitEnvironment,
    signal: new AbortController().signal,
  });

it("the user's clone can commit and push, and is not changed once it exists", async () => {
  expect(await clone()).toBe(true);
  const file = join(folder, "clusters/fortress/own.yaml");
  expect(await readFile(file, "utf8")).toBe("mine\n");
  expect((await stat(join(folder, ".git/castle-login"))).mode & 0o777).toBe(0o600);
  await writeFile(file, "changed\n");
  expect(await clone()).toBe(false);
  const person = ["-c", "user.name=P", "-c", "user.email=p@example.org"];
  const git = (...args: string[]) => run("git", [...person, ...args], { cwd: folder, env: gitEnvironment });
  await git("commit", "-qam", "Mine");
  await git("push", "-q");
  expect(await remote.git("show", "main:clusters/fortress/own.yaml")).toBe("changed");
});

it("a clone is refused in a folder that has other content", async () => {
  await mkdir(folder);
  await writeFile(join(folder, "precious"), "mine\n");
  await expect(clone()).rejects.toMatchObject({ code: "command/usage" });
  await run("git", ["init", "-q", folder]);
  await expect(clone()).rejects.toMatchObject({ code: "command/usage" });
});
