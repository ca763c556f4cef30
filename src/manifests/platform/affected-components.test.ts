import { expect, it } from "vitest";
import { isAffected } from "./affected-components.ts";

const gitops = { branch: "main", path: "clusters/fortress" };
const concerned = (...paths: string[]) =>
  (["traefik", "traefik-crds", "sites"] as const).filter((name) =>
    isAffected(gitops, name, paths, ["clusters/fortress/apps/"]),
  );

it("a change to a component's folder or overrides affects only that component", () => {
  expect(concerned("clusters/fortress/castle/sites/site-blog.yaml")).toEqual(["sites"]);
  expect(concerned("clusters/fortress/overrides/traefik/kustomization.yaml")).toEqual(["traefik"]);
  expect(
    concerned("clusters/fortress/castle/sites/a.yaml", "clusters/fortress/castle/traefik/b.yaml"),
  ).toEqual(["traefik", "sites"]);
});

it("a change to a file that any component may include affects all components", () => {
  expect(concerned("apps/base/kustomization.yaml")).toHaveLength(3);
  expect(concerned("clusters/other/castle/sites/a.yaml")).toHaveLength(3);
});

it("a change to only castle's record file affects no component", () => {
  expect(concerned("clusters/fortress/castle/.castle.json")).toEqual([]);
  expect(concerned()).toEqual([]);
});

it("a change to only an application affects no component", () => {
  expect(concerned("clusters/fortress/apps/shop/release.yaml")).toEqual([]);
});
