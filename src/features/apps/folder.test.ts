import { expect, it, onTestFinished } from "vitest";
import { GitRemote } from "../../../test/fixtures/git-remote.ts";
import { commitFolder, planFiles, readFolder } from "./folder.ts";
import { type Files, renderImageApp } from "./manifests.ts";

const plan = (existing: Files, image = "nginx:1") =>
  planFiles("apps/web", existing, renderImageApp("web", image, 80));
const created = plan({});
const edited = { ...created, "deployment.yaml": `${created["deployment.yaml"]}# mine\n` };

it("writes nothing for the same request, even after an edit", () => {
  expect([plan(created), plan(edited)]).toEqual([{}, {}]);
});

it("replaces only unedited files", () => {
  expect(Object.keys(plan(created, "nginx:2"))).toEqual(["deployment.yaml"]);
  expect(() => plan(edited, "nginx:2")).toThrow("deployment.yaml has your own changes");
});

it("adds to a folder that was pushed by hand only if it has nothing but encrypted Secrets", () => {
  expect(() => plan({ "all.yaml": "kind: Deployment\n" })).toThrow("already exists");
  expect(plan({ "secret.yaml": "kind: Secret\nsops: {}\n" })).toEqual(created);
});

it("a commit succeeds after a push to another folder, but not after one to the same folder", async () => {
  const remote = await GitRemote.create();
  onTestFinished(() => remote.remove());
  const web = { repository: await remote.open(), folder: "apps/web" };
  const empty = await readFolder(web);
  await commitFolder({ ...web, folder: "apps/web2" }, empty, created, "Other");
  await commitFolder(web, empty, edited, "Mine");
  await expect(commitFolder(web, empty, created, "Late")).rejects.toThrow("in the meantime");
  expect((await readFolder(web)).files).toEqual(edited);
});
