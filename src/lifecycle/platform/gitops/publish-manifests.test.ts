import { expect, it } from "vitest";
import { findRenamedFolders } from "./publish-manifests.ts";

const gitops = { branch: "main", path: "racks/one" };

it("changing gitops.path moves castle's folder and the overrides from the path that Flux follows", () => {
  expect([...findRenamedFolders("./clusters/fortress/castle/flux-system", gitops)]).toEqual([
    ["clusters/fortress/castle", "racks/one/castle"],
    ["clusters/fortress/overrides", "racks/one/overrides"],
  ]);
});

it.each(["./racks/one/castle/flux-system", "./somebody/elses", undefined])(
  "no folders are moved when Flux follows %s",
  (followed) => {
    expect(findRenamedFolders(followed, gitops).size).toBe(0);
  },
);

it("changing gitops.path also moves the applications", () => {
  const paths = ["old/castle/castle-apps/folders.yaml"];
  expect(findRenamedFolders("./old/castle/flux-system", gitops, paths).get("old/apps")).toBe(
    "racks/one/apps",
  );
});
