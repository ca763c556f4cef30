import { expect, it } from "vitest";
import { GitRepositories, Kustomizations } from "../../../clients/flux/model.ts";
import { findFluxSync, type FluxObjects } from "./flux-sync.ts";

const namespace = "flux-system";
const source = (name: string, branch = "main", url = "https://git.lan/k8s.git") =>
  GitRepositories.shape.parse({ metadata: { name, namespace }, spec: { url, ref: { branch } } });
const kustomization = (name: string, path: string, from: string) =>
  Kustomizations.shape.parse({
    metadata: { name, namespace },
    spec: { path, sourceRef: { kind: "GitRepository", name: from } },
  });
const remote = { url: "git@git.lan:k8s.git", branch: "main" };
const FILE = "clusters/fortress/castle/sites/blog.yaml";
const found = (objects: Omit<FluxObjects, "configured">, configured?: FluxObjects["configured"]) => {
  const sync = findFluxSync({ ...objects, configured }, remote, FILE);
  return [sync.source.metadata.name, ...sync.kustomizations.map(({ metadata: { name } }) => name)];
};

it("selects the Kustomization closest to the file, and the source that it uses", () => {
  const objects = {
    sources: [source("flux-system"), source("traefik"), source("sites")],
    kustomizations: [
      kustomization("root", "./", "flux-system"),
      kustomization("traefik", "./clusters/fortress/castle/traefik", "traefik"),
      kustomization("sites", "./clusters/fortress/castle/sites", "sites"),
    ],
  };
  expect(found(objects)).toEqual(["sites", "sites"]);
  // In the castle Git has another name than here.
  const inside = objects.sources.map(({ metadata: { name } }) =>
    source(name, "main", "https://inside/k8s.git"),
  );
  const configured = { namespace, name: "flux-system" };
  expect(found({ ...objects, sources: inside }, configured)).toEqual(["sites", "sites"]);
});

it("selects all Kustomizations that apply the file from one source", () => {
  const objects = {
    sources: [source("flux-system")],
    kustomizations: [
      kustomization("root", ".", "flux-system"),
      kustomization("sites", "./clusters/fortress/castle/sites/", "flux-system"),
      kustomization("other", "./apps", "flux-system"),
    ],
  };
  expect(found(objects)).toEqual(["flux-system", "root", "sites"]);
});

it("selects every Kustomization of the source if no path contains the file", () => {
  const objects = {
    sources: [source("flux-system"), source("old", "old")],
    kustomizations: [
      kustomization("overlay", "./overlays/a", "flux-system"),
      kustomization("x", "./", "old"),
    ],
  };
  expect(found(objects)).toEqual(["flux-system", "overlay"]);
});

it("fails if no source follows the branch, or no Kustomization uses the source", () => {
  const kustomizations = [kustomization("x", "./", "old")];
  expect(() => found({ sources: [source("old", "old")], kustomizations })).toThrow("follows the branch old");
  expect(() => found({ sources: [source("flux-system")], kustomizations: [] })).toThrow(
    "No Kustomization uses GitRepository flux-system/flux-system as its source",
  );
});

const TIP = "a".repeat(40);
const UNKNOWN_KIND = 'Widget/one dry-run failed: no matches for kind "Widget"';
const component = (name: string) => kustomization(name, `./clusters/fortress/castle/${name}`, name);
const fail = (
  one: ReturnType<typeof kustomization>,
  reason = "ReconciliationFailed",
  message = UNKNOWN_KIND,
) => ({
  ...one,
  status: {
    ...one.status,
    lastAttemptedRevision: `main@sha1:${TIP}`,
    conditions: [{ type: "Ready", status: "False" as const, reason, message }],
  },
});
const judge = (kustomizations: FluxObjects["kustomizations"], tip = TIP) =>
  findFluxSync(
    { sources: [source("sites")], kustomizations, configured: { namespace, name: "sites" } },
    remote,
    FILE,
    tip,
  );

it("refuses a release beside an unknown kind, unless a newer commit may have removed it", () => {
  expect(judge([fail(component("sites"))]).refusal?.message).toContain(UNKNOWN_KIND);
  expect(judge([fail(component("sites"))], "b".repeat(40)).refusal).toBeUndefined();
});

it("quotes the error of the dependency that the site waits for", () => {
  const waitFor = (name: string, other: string) =>
    fail(component(name), "DependencyNotReady", `dependency 'flux-system/${other}' is not ready`);
  const chain = [waitFor("sites", "traefik"), waitFor("traefik", "metallb")];
  expect(judge([...chain, fail(component("metallb"))]).refusal?.message).toMatch(
    /metallb .*no matches for kind/,
  );
  expect(judge([...chain, waitFor("metallb", "sites")]).refusal).toBeUndefined();
});

it("warns about another failed component, and ignores a failed application", () => {
  const app = fail(kustomization("app-shop", "./clusters/fortress/apps/shop", "castle-apps"));
  expect(judge([component("sites"), fail(component("traefik")), app])).toMatchObject({
    refusal: undefined,
    warnings: [expect.stringMatching(/traefik .*no matches for kind/)],
  });
});
