import { describe, expect, it } from "vitest";
import { formatObject, type Owner } from "../owner.ts";
import { ASSUMED_ROOT } from "../render/tasks.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { reviewAdmission } from "./admission.ts";
import { blockUnversionedCharts } from "./artifacts.ts";
import { planScope, selectCluster } from "./scope.ts";
import type { StoredCluster } from "./stored-cluster.ts";

function build(apiVersion: string, id: string, spec: object = {}): Manifest {
  const [kind = "", namespace = "", name = ""] = id.split(/[ /]/);
  return { apiVersion, kind, namespace, name, labels: {}, body: { spec }, origin: "root/apps.yaml:1" };
}

function own(name: string, objects: readonly Manifest[], spec: object = {}): Owner {
  const sourceRef = { kind: "GitRepository", name: "home" };
  const manifest = build("kustomize.toolkit.fluxcd.io/v1", `Kustomization flux-system/${name}`, {
    path: name,
    sourceRef,
    ...spec,
  });
  return { name: formatObject(manifest), manifest, objects, gaps: [] };
}

const deploy = (namespace: string, spec = {}) => build("apps/v1", `Deployment ${namespace}/app`, spec);

function buildTree(objects: readonly Manifest[], root = "root"): readonly Owner[] {
  const children = [
    own("apps", [...objects, deploy("media")], { dependsOn: [{ name: "db" }] }),
    own("db", [deploy("db")], { dependsOn: [{ name: "longhorn" }] }),
    own("longhorn", [deploy("longhorn")]),
    own("games", [deploy("games")]),
  ];
  return [
    own(
      root,
      children.map(({ manifest }) => manifest),
    ),
    ...children,
  ];
}

const APPS = "Kustomization flux-system/apps";
const before = buildTree([deploy("shop")]);
const cluster = {
  name: "home",
  before,
  after: buildTree([deploy("shop", { replicas: 2 })]),
  affected: [APPS],
};
const stored: StoredCluster = {
  deployers: before.map(({ manifest }) => manifest),
  claims: new Set(),
  network: ["cilium"],
  storage: ["longhorn"],
  flux: "flux-system",
  operated: [{ group: "postgresql.cnpg.io", namespace: "db", object: "Cluster db/main", ownsPods: true }],
  handlers: [
    { namespace: "cnpg", groups: ["postgresql.cnpg.io"] },
    { namespace: "kyverno", groups: ["apps"] },
    { namespace: "monitoring", groups: ["monitoring.coreos.com"] },
  ],
};
const scope = planScope(cluster, stored, ["cache"]);

describe("the scope of a rehearsal", () => {
  it("runs the changed namespace, its dependencies, their operators and webhooks, but no storage driver", () => {
    expect([...scope.tested]).toEqual(["shop", "cache"]);
    expect([...scope.running].toSorted()).toEqual(["cache", "cnpg", "db", "kyverno", "shop"]);
    expect([...scope.active]).toEqual([APPS, "Kustomization flux-system/root"]);
  });

  it("does not test an image that only moves to another registry", () => {
    const [old = [], ...others] = ["old.example/shop:1", "new.example/shop:1", "new.example/shop:2"].map(
      (image) =>
        buildTree([deploy("shop", { template: { spec: { containers: [{ name: "app", image }] } } })]),
    );
    expect(
      others.map((after) => planScope({ ...cluster, before: old, after }, stored, []).untested),
    ).toMatchObject([[{ object: "Deployment shop/app" }], []]);
  });

  it("installs a dependency that is newer than the backup", () => {
    const deployers = stored.deployers.filter(({ name }) => name !== "db" && name !== "games");
    const { active } = planScope(cluster, { ...stored, deployers }, []);
    expect(active).toContain("Kustomization flux-system/db");
    expect(active).not.toContain("Kustomization flux-system/games");
  });

  it("runs all of an owner whose change cannot be rendered", () => {
    expect([...planScope({ ...cluster, after: before }, stored, []).tested]).toEqual(["shop", "media"]);
  });

  it("counts the Secret of a SealedSecret as changed", () => {
    const after = buildTree([deploy("shop"), build("bitnami.com/v1alpha1", "SealedSecret shop/login")]);
    expect(planScope({ ...cluster, after }, stored, []).changed).toContain("Secret shop/login");
  });

  it("needs a namespace to test a cluster-wide object", () => {
    const after = buildTree([deploy("shop"), build("rbac.authorization.k8s.io/v1", "ClusterRole /reader")]);
    expect(planScope({ ...cluster, after }, stored, []).untested).toMatchObject([{ object: APPS }]);
    expect(planScope({ ...cluster, after }, stored, ["shop"]).untested).toEqual([]);
  });

  it("does not test a CronJob or another repository", () => {
    const foreign = own("other", [], { sourceRef: { kind: "GitRepository", name: "other" } });
    const after = [...buildTree([build("batch/v1", "CronJob shop/mail")]), foreign];
    const { untested, active } = planScope({ ...cluster, after, affected: [APPS, foreign.name] }, stored, []);
    expect(new Set(untested.map(({ object }) => object))).toEqual(
      new Set([foreign.name, "CronJob shop/mail"]),
    );
    expect(active).not.toContain(foreign.name);
  });

  it("finds the backup's cluster, and a root that only the backup has", () => {
    const staging = { ...cluster, name: "staging", before: buildTree([], "staging") };
    expect(selectCluster([staging, cluster], stored)?.name).toBe("home");
    expect(selectCluster([{ ...cluster, before: [own("elsewhere", [])] }], stored)).toBeUndefined();
    const found = selectCluster([{ ...cluster, before: buildTree([], ASSUMED_ROOT) }], stored);
    expect(found?.before[0]?.name).toBe("Kustomization flux-system/root");
  });

  it.each([
    ["ChartVersion", false],
    ["Revision", true],
  ])("serves an edited chart of the same version with the strategy %s: %s", (reconcileStrategy, isServed) => {
    const owner = own("chart", [], {
      chart: { spec: { reconcileStrategy, sourceRef: { kind: "GitRepository" } } },
    });
    const serve = (text: string) => ({
      owners: [owner],
      archives: new Map([[owner.name, Buffer.from(text)]]),
    });
    expect(Buffer.isBuffer(blockUnversionedCharts(serve("old"), serve("new")).archives.get(owner.name))).toBe(
      isServed,
    );
  });
});

function admit(id: string, owner: string, spec: object = {}): unknown {
  const [kind, namespace, name] = id.split(/[ /]/);
  const object = { kind, metadata: { name, ownerReferences: [{ kind: owner }] }, spec };
  const { response } = reviewAdmission({ request: { namespace, object } }, scope, new Set([APPS]));
  return "patch" in response ? JSON.parse(atob(response.patch ?? ""))[0].value : undefined;
}

describe("the twin's admission webhook", () => {
  it.each([
    ["Pod shop/app", "ReplicaSet", true],
    ["Pod cilium/agent", "DaemonSet", true],
    ["Pod flux-system/helm-controller-1", "ReplicaSet", true],
    ["Job shop/migrate", "", true],
    ["Pod media/app", "ReplicaSet", false],
    ["Pod flux-system/source-controller-1", "ReplicaSet", false],
    ["Job shop/mail-1", "CronJob", false],
  ])("admits %s of a %s: %s", (id, owner, isAdmitted) => {
    expect(admit(id, owner) !== undefined).toBe(isAdmitted);
  });

  it("fits a pod on the one node, and keeps its limits", () => {
    const limits = { memory: "8Gi" };
    const spec = admit("Pod shop/app", "", {
      nodeSelector: { disk: "ssd" },
      containers: [{ resources: { limits, requests: limits } }],
    });
    expect(spec).not.toHaveProperty("nodeSelector");
    expect(spec).toHaveProperty("containers", [{ resources: { limits, requests: { memory: "0" } } }]);
  });

  it("lets only released owners reconcile", () => {
    expect(admit(APPS, "", { wait: true, dependsOn: [{ name: "db" }], prune: true })).toEqual({
      prune: true,
    });
    expect(admit("HelmRelease media/app", "")).toEqual({ dependsOn: [{ name: "castle-rehearsal" }] });
  });
});
