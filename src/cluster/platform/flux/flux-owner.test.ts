import { describe, expect, it } from "vitest";
import { parseCastle } from "../../../../test/fixtures/proxmox-spec.ts";
import { Kustomizations } from "../../../clients/flux/model.ts";
import { Deployments } from "../../../clients/kubernetes/model/workload.ts";
import { findDeclaredFlux } from "./declared-flux.ts";
import { chooseFluxOwner, type FluxFacts } from "./flux-owner.ts";

const URL = "https://git.example/home.git";
const TREE = "clusters/home";
const GITOPS = `gitops: { path: castle, apps: [${TREE}] }\n`;
const gitops = { branch: "main", path: "castle", apps: [TREE] };
const CASTLES = { "app.kubernetes.io/part-of": "castle" };
const image = (name: string, tag = "v1.9.0") => `ghcr.io/fluxcd/${name}-controller:${tag}`;
const gotk = (tag?: string) => `  image: ${image("kustomize", tag)}\n  image: ${image("helm")}\n`;
const INSTANCE = `kind: FluxInstance\nspec: { sync: { path: ./${TREE}/ } }\n`;

const declare = (text: string, spec = "") =>
  findDeclaredFlux(
    parseCastle(`castle: home\nhypervisor: lab\n${GITOPS}${spec}`),
    new Map([[`${TREE}/flux.yaml`, text]]),
  );

describe("a declaration of Flux", () => {
  it.each([
    [gotk(), { isPlain: true, tree: TREE, controllers: ["helm-controller"] }],
    ["- https://github.com/fluxcd/flux2/releases/download/v2.9.4/install.yaml", { isPlain: true }],
    [INSTANCE, { isPlain: false, root: TREE, controllers: ["helm-controller", "notification-controller"] }],
    [
      "spec: { chart: { spec: { chart: flux-instance } }, values: { instance: { sync: { path: flux }, components: [a] } } }",
      { isPlain: false, root: "flux", controllers: ["a"] },
    ],
  ])("is found in %s", (text, expected) => {
    expect(declare(text)).toMatchObject(expected);
  });

  it.each(["# kind: FluxInstance", "chart: flux2-sync", "chart: flux-operator", `image: ${image("helm")}`])(
    "is not found in %s",
    (text) => expect(declare(text)).toBeUndefined(),
  );

  it("is found in the bootstrap list", () => {
    const chart = `{ name: flux-instance, path: c, values: { instance: { sync: { path: ${TREE} } } } }`;
    expect(declare("", `bootstrap: [{ chart: ${chart} }]`)).toMatchObject({ place: "bootstrap", root: TREE });
  });
});

interface Cluster {
  readonly container?: object;
  readonly root?: object;
  readonly source?: object;
  readonly labels?: object;
  readonly inventory?: string;
  readonly others?: readonly string[];
}

function run({ container, root: settings, source, labels = {}, inventory = "", others = [] }: Cluster = {}) {
  const deploy = (name: string) =>
    Deployments.shape.parse({
      metadata: { name, namespace: "flux-system", labels },
      spec: { template: { spec: { containers: [{ image: image("kustomize"), ...container }] } } },
    });
  const spec = { path: `./${TREE}`, sourceRef: { kind: "GitRepository", name: "flux-system" }, ...settings };
  const root = Kustomizations.shape.parse({
    metadata: { name: "flux-system", namespace: "flux-system", labels },
    spec,
    status: { inventory: { entries: [{ id: inventory }] } },
  });
  const running = {
    controller: deploy("kustomize-controller"),
    deployments: ["kustomize-controller", ...others].map(deploy),
    kustomizations: [root],
    instances: [],
    root,
    settings: {
      root: spec,
      source: { url: "ssh://git@git.example/home", ref: { branch: "main" }, ...source },
    },
  };
  return { running };
}

const ESTABLISHED = { paths: [`${TREE}/flux.yaml`, "castle/castle/flux-system/crds.yaml"] };

function choose(facts: Partial<FluxFacts>) {
  const nothing = { running: undefined, declared: undefined, recorded: undefined, isTreeApplied: false };
  return chooseFluxOwner({ gitops, url: URL, paths: [`${TREE}/flux.yaml`], ...nothing, ...facts });
}

describe("the owner of Flux", () => {
  it.each<[string, Partial<FluxFacts>]>([
    ["a new cluster", {}],
    ["a cluster that runs castle's", { ...run({ labels: CASTLES }), declared: declare(gotk()) }],
    ["the rebuild of such a cluster", { ...ESTABLISHED, declared: declare(gotk()) }],
    ["a new cluster whose tree has an old Flux", { declared: declare(gotk("v1.2.2")) }],
  ])("is castle in %s", (_, facts) => {
    expect(choose(facts).kind).toBe("castle");
  });

  it.each<[string, Partial<FluxFacts>]>([
    ["a tree from flux bootstrap", { ...run(), declared: declare(gotk()) }],
    ["such a tree in a new cluster", { declared: declare(gotk()) }],
    ["a FluxInstance", { ...ESTABLISHED, declared: declare(INSTANCE) }],
    ["a rebuild", { recorded: { trees: [TREE], root: TREE } }],
    [
      "a Kustomization for the controllers",
      run({ inventory: "flux-system_kustomize-controller_apps_Deployment" }),
    ],
    ["a root with substitutions", run({ root: { postBuild: {} } })],
    ["a root that does not prune", run({ root: { prune: false } })],
    ["isolated tenants", run({ container: { args: ["--no-cross-namespace-refs=true"] } })],
    ["a key of its own for SOPS", run({ container: { args: ["--sops-age-secret=mine"] } })],
    ["another branch", run({ source: { ref: { branch: "live" } } })],
    ["a newer Flux", run({ container: { image: image("kustomize", "v1.99.0") } })],
    ["a controller that castle would not install", run({ others: ["notification-controller"] })],
  ])("is the user with %s", (_, facts) => {
    expect(choose(facts)).toMatchObject({ kind: "user", kept: { trees: [TREE], root: TREE } });
  });

  it("gets a warning if its controllers lack the feature gate for source-watcher", () => {
    const facts = {
      gitops: { ...gitops, components: ["source-watcher" as const] },
      declared: declare(gotk()),
    };
    const container = { args: ["--feature-gates=ExternalArtifact=true"] };
    expect(choose({ ...facts, ...run() })).toMatchObject({ lacksGate: true });
    expect(choose({ ...facts, ...run({ container }) })).toMatchObject({ lacksGate: false });
  });

  it("becomes castle if nothing maintains the running Flux", () => {
    const args = ["--watch-all-namespaces", "--log-level=info", "--enable-leader-election"];
    expect(choose(run({ container: { args }, root: { prune: true } })).kind).toBe("takeover");
  });

  it("says if the takeover resumes a suspended tree", () => {
    expect(choose(run())).toEqual({ kind: "takeover", isSuspended: false });
    expect(choose(run({ root: { suspend: true } }))).toEqual({ kind: "takeover", isSuspended: true });
  });

  it("stays the user if gitops.apps lacks the running tree, and castle applies the listed one", () => {
    expect(choose(run({ root: { path: "other" } }))).toMatchObject({ kept: { trees: [], root: undefined } });
  });

  it.each<[string, Partial<FluxFacts>]>([
    ["two owners", { ...run({ labels: CASTLES }), declared: declare(INSTANCE) }],
    ["Flux 2.7 or later", run({ container: { image: image("kustomize", "v1.4.0") } })],
    [
      "--default-service-account",
      { ...run({ container: { args: ["--default-service-account=a"] } }), declared: declare(gotk()) },
    ],
    ["--default-service-account", run({ container: { args: ["--default-service-account=a"] } })],
    ["would include castle's folder", { ...run(), gitops: { branch: "main", path: TREE } }],
  ])("is refused with: %s", (message, facts) => {
    expect(() => choose(facts)).toThrow(message);
  });
});
