import { expect, it } from "vitest";
import { findRenamedFolders } from "./publish-manifests.ts";

const gitops = { branch: "main", path: "racks/one" };

it("an edited path takes castle's folder and the overrides along from where Flux looks until now", () => {
  expect([...findRenamedFolders("./clusters/fortress/castle/flux-system", gitops)]).toEqual([
    ["clusters/fortress/castle", "racks/one/castle"],
    ["clusters/fortress/overrides", "racks/one/overrides"],
  ]);
});

it.each(["./racks/one/castle/flux-system", "./somebody/elses", undefined])(
  "%s takes nothing along",
  (followed) => {
    expect(findRenamedFolders(followed, gitops).size).toBe(0);
  },
);

it("an edited path takes the applications along", () => {
  const paths = ["old/castle/castle-apps/folders.yaml"];
  expect(findRenamedFolders("./old/castle/flux-system", gitops, paths).get("old/apps")).toBe(
    "racks/one/apps",
  );
});
