import { expect, it } from "vitest";
import { Kustomizations } from "../../../clients/flux/model.ts";
import { findRenamedFolders, readFollowedPath } from "./previous-path.ts";

const gitops = { branch: "main", path: "racks/one" };

it("changing gitops.path moves castle's folder and the overrides from the path that Flux follows", () => {
  expect([...findRenamedFolders({ path: "clusters/fortress", moves: true }, gitops, [])]).toEqual([
    ["clusters/fortress/castle", "racks/one/castle"],
    ["clusters/fortress/overrides", "racks/one/overrides"],
  ]);
});

it("changing gitops.path also moves the applications", () => {
  const paths = ["old/castle/castle-apps/folders.yaml"];
  expect(findRenamedFolders({ path: "old", moves: true }, gitops, paths).get("old/apps")).toBe(
    "racks/one/apps",
  );
});

it.each([
  [{ "flux-system": "./racks/one/castle/flux-system" }, "racks/one"],
  [{ "flux-system": "./home", "castle-sync": "./old/castle/castle-sync" }, "old"],
  [{ "flux-system": "./somebody/elses" }, undefined],
  [{}, undefined],
])("the Kustomizations %j follow the gitops.path %s", (paths, followed) => {
  const kustomizations = Object.entries(paths).map(([name, path]) =>
    Kustomizations.shape.parse({ metadata: { name, namespace: "flux-system" }, spec: { path } }),
  );
  expect(readFollowedPath({ kustomizations, root: kustomizations[0] })).toBe(followed);
});
