import { afterEach, describe, expect, it } from "vitest";
import { useManualClock } from "../../../../test/fixtures/manual-clock.ts";
import { refusal, StubApi, type StubResponse } from "../../../../test/fixtures/stub-api.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { CommitTracker } from "../../../clients/flux/commit-tracker.ts";
import { GitRepositories, Kustomizations } from "../../../clients/flux/model.ts";
import type { ImagePlace } from "../../../clients/git/edit/image-place.ts";
import { isAppliedBy, waitForRollout } from "./rollout.ts";

const IMAGE = "registry.lan/tazlab/blog";
const [OLD, NEW] = ["a", "b"].map((digit) => `${IMAGE}:blog-1@sha256:${digit.repeat(64)}`);
const release = { commit: "b", tag: "blog-1", digest: `sha256:${"b".repeat(64)}` };
const REVISION = "c".repeat(40);
const COMMIT = "d".repeat(40);
const LATE_KUBELET = "services have not yet been read at least once, cannot construct envvars";
const flux = { name: "sites", namespace: "flux-system" };
const sync = {
  source: GitRepositories.shape.parse({ metadata: flux, spec: { url: "https://git.lan/k8s.git" } }),
  kustomizations: [
    Kustomizations.shape.parse({
      metadata: flux,
      spec: { sourceRef: { kind: "GitRepository", name: "sites" } },
    }),
  ],
};

const spec = (image = NEW) => ({ containers: [{ name: "web", image }] });
const refused = { type: "ReplicaFailure", status: "True", reason: "FailedCreate", message: "exceeded quota" };
const late = (lastUpdateTime: string) => ({
  type: "Progressing",
  status: "False",
  reason: "ProgressDeadlineExceeded",
  lastUpdateTime,
});

function deployment({ image = NEW, conditions = [] as object[], ready = 0, by = "sites", uid = "d" } = {}) {
  const labels = {
    "kustomize.toolkit.fluxcd.io/name": by,
    "kustomize.toolkit.fluxcd.io/namespace": "flux-system",
  };
  return {
    metadata: { name: "web", namespace: "blog", uid, generation: 2, labels },
    spec: { replicas: 1, selector: { matchLabels: { app: "web" } }, template: { spec: spec(image) } },
    status: {
      observedGeneration: 2,
      replicas: 1,
      updatedReplicas: ready,
      readyReplicas: ready,
      availableReplicas: ready,
      conditions,
    },
  };
}
function replicaSet(revision: number, { image = NEW, conditions = [] as object[] } = {}) {
  return {
    metadata: {
      uid: `r${revision}`,
      annotations: { "deployment.kubernetes.io/revision": String(revision) },
      ownerReferences: [{ uid: "d" }],
    },
    spec: { template: { spec: spec(image) } },
    status: { conditions },
  };
}
function pod({ ready = true, of = "r2", waiting = undefined as string | undefined } = {}) {
  const state = waiting === undefined ? {} : { waiting: { reason: waiting } };
  return {
    metadata: {
      name: `web-${of}`,
      namespace: "blog",
      uid: `p-${of}`,
      ownerReferences: [{ kind: "ReplicaSet", uid: of }],
    },
    spec: spec(),
    status: {
      conditions: [{ type: "Ready", status: ready ? "True" : "False" }],
      containerStatuses: [{ name: "web", ready, state }],
    },
  };
}
function withStatus(status: object) {
  const base = pod({ ready: false });
  return { ...base, status: { ...base.status, ...status } };
}

function at<T>(answers: readonly T[], look: number): T {
  const answer = answers[Math.min(look, answers.length - 1)];
  if (answer === undefined) throw new Error("the stub has no answer");
  return answer;
}

describe("a rollout", () => {
  let cluster: StubApi | undefined;
  afterEach(() => cluster?.close());

  /** Each kind's answers, one a look; the last one stays. */
  async function watch(
    answers: {
      readonly deployments: readonly (StubResponse | ReturnType<typeof deployment>)[];
      readonly onLook?: () => void;
      readonly fluxStatus?: object;
      readonly events?: readonly object[];
      readonly replicasets?: readonly object[];
      readonly pods?: readonly (readonly object[])[];
    },
    object: ImagePlace["object"] = { kind: "Deployment", name: "web", namespace: "blog" },
  ) {
    let look = 0;
    cluster = await StubApi.open((_method, path) => {
      if (path.includes("/kustomizations/"))
        return { body: { ...sync.kustomizations[0], status: answers.fluxStatus } };
      if (path.includes("/gitrepositories/")) {
        if (answers.fluxStatus !== undefined) return { body: sync.source };
        return { body: { ...sync.source, status: { artifact: { revision: `main@sha1:${REVISION}` } } } };
      }
      if (path.endsWith("/nodes"))
        return { body: { items: [{ status: { conditions: [{ type: "Ready", status: "True" }] } }] } };
      if (path.includes("/events?")) return { body: { items: answers.events ?? [] } };
      if (path.includes("/replicasets?")) return { body: { items: answers.replicasets ?? [] } };
      if (path.includes("/pods?")) return { body: { items: at(answers.pods ?? [[]], look - 1) } };
      if (!path.includes("/deployments")) return undefined;
      const answer = at(answers.deployments, look);
      look += 1;
      answers.onLook?.();
      return "body" in answer ? answer : { body: answer };
    });
    const place: ImagePlace = { file: "blog.yaml", line: 1, kind: "field", name: IMAGE, spans: [], object };
    const history = { fetchTip: async () => {}, isAncestor: async () => true };
    const tracker = new CommitTracker(history, COMMIT, () =>
      Promise.reject(new CastleError("publish/superseded", { message: "another came" })),
    );
    const delivery = {
      site: { name: "blog", host: "blog.lan", image: IMAGE },
      signal: new AbortController().signal,
      timeout: 20_000,
      report: () => {},
    };
    return waitForRollout(delivery, { api: cluster.api }, { release, place, sync, tracker });
  }
  const done = deployment({ ready: 1 });

  it("continues if the API server briefly has no etcd leader or is overloaded", async () => {
    const away = [refusal(500, "etcdserver: leader changed"), refusal(429, "too many requests")];
    const rolled = await watch({ deployments: [...away, done], pods: [[pod()]] });
    expect(rolled.map(({ pods }) => pods.length)).toEqual([1]);
  });

  it("quotes Flux's error if an attempt that had begun fails", async () => {
    const advance = useManualClock();
    const message = 'Widget/blog/one dry-run failed: no matches for kind "Widget"';
    const fluxStatus = {
      lastAttemptedRevision: `main@sha1:${COMMIT}`,
      conditions: [{ type: "Ready", status: "False", reason: "ReconciliationFailed", message }],
    };
    await expect(
      watch({ deployments: [deployment({ image: OLD })], fluxStatus, onLook: () => advance(2_000) }),
    ).rejects.toMatchObject({ code: "publish/flux", message: expect.stringContaining(message) });
  });

  it("fails before its timeout if a pod is unschedulable", async () => {
    const advance = useManualClock();
    const conditions = [{ type: "PodScheduled", status: "False", reason: "Unschedulable" }];
    const pods = [[{ ...pod(), status: { conditions } }]];
    await expect(
      watch({ deployments: [deployment()], pods, onLook: () => advance(2_000) }),
    ).rejects.toMatchObject({ details: { reason: "Unschedulable" } });
  });

  const replicasets = [replicaSet(2)];

  it.each([
    ["a late kubelet", { waiting: { reason: "CreateContainerConfigError", message: LATE_KUBELET } }],
    ["a first failed pull", { waiting: { reason: "ErrImagePull" } }],
    ["a node that has restarted", { terminated: { reason: "Unknown", exitCode: 255 } }],
  ])("continues despite %s", async (_, state) => {
    const pods = [[withStatus({ containerStatuses: [{ state, restartCount: 1 }] })], [pod()]];
    expect(await watch({ deployments: [deployment(), done], replicasets, pods })).toHaveLength(1);
  });

  it("fails if an init container cannot pull its image", async () => {
    const initContainerStatuses = [{ state: { waiting: { reason: "ImagePullBackOff" } } }];
    const pods = [[withStatus({ initContainerStatuses })], [pod()]];
    await expect(watch({ deployments: [deployment(), done], replicasets, pods })).rejects.toMatchObject({
      details: { reason: "ImagePullBackOff" },
    });
  });

  it("ignores a pod that had failed before, but not one that fails meanwhile", async () => {
    const failed = withStatus({ phase: "Failed" });
    const evicted = { ...failed, metadata: { ...failed.metadata, uid: "evicted" } };
    const [rolled] = await watch({ deployments: [done], replicasets, pods: [[evicted, pod()]] });
    expect(rolled?.pods.map(({ metadata }) => metadata.uid)).toEqual(["p-r2"]);
    cluster?.close();
    const pods = [[evicted], [evicted, failed]];
    await expect(watch({ deployments: [deployment()], replicasets, pods })).rejects.toMatchObject({
      details: { reason: "Failed" },
    });
  });

  it("reports immediately that the kubeconfig lacks read access", async () => {
    await expect(watch({ deployments: [refusal(403, "deployments is forbidden")] })).rejects.toMatchObject({
      code: "publish/unverified",
      message: expect.stringContaining("deployments is forbidden"),
    });
  });

  it("is reported as superseded if another release has replaced it", async () => {
    const deployments = [deployment(), deployment({ image: OLD })];
    await expect(watch({ deployments, pods: [[pod({ ready: false })]] })).rejects.toMatchObject({
      code: "publish/superseded",
    });
  });

  it("fails with the error of its own ReplicaSet", async () => {
    const conditions = [refused];
    const replicasets = [replicaSet(2, { conditions }), replicaSet(1, { image: OLD })];
    await expect(watch({ deployments: [deployment({ conditions })], replicasets })).rejects.toMatchObject({
      code: "publish/rollout",
      message: expect.stringContaining("exceeded quota"),
    });
  });

  it("ignores the errors of an earlier ReplicaSet and its pods, and an earlier missed deadline", async () => {
    const conditions = [refused, late("2026-01-01T00:00:00Z")];
    const replicasets = [replicaSet(1, { conditions: [refused] }), replicaSet(2)];
    const crashing = pod({ of: "r1", ready: false, waiting: "CrashLoopBackOff" });
    const looks = [deployment({ conditions }), deployment({ conditions }), done];
    const rolled = await watch({ deployments: looks, replicasets, pods: [[crashing], [crashing], [pod()]] });
    expect(rolled.map(({ pods }) => pods.map(({ metadata }) => metadata.name))).toEqual([["web-r2"]]);
  });

  it("fails if it misses its deadline while it is watched", async () => {
    const deployments = ["2026-01-01T00:00:00Z", "2026-01-01T00:10:00Z"].map((time) =>
      deployment({ conditions: [late(time)] }),
    );
    await expect(watch({ deployments })).rejects.toMatchObject({
      code: "publish/rollout",
      message: expect.stringContaining("ProgressDeadlineExceeded"),
    });
  });

  it.each([
    ["Pulling", "rolled out"],
    ["FailedMount", "publish/rollout"],
  ])("that misses its deadline after the event %s: %s", async (reason, outcome) => {
    const missed = deployment({ conditions: [late("2026-01-01T00:10:00Z")] });
    const creating = pod({ ready: false, waiting: "ContainerCreating" });
    const watching = watch({
      deployments: [deployment(), missed, missed, done],
      pods: [[creating], [creating], [pod({ ready: false })], [pod()]],
      events: [{ reason }],
    });
    expect(
      await watching.then(
        () => "rolled out",
        ({ code }: { code: string }) => code,
      ),
    ).toBe(outcome);
  });

  it("does not wait for staging, which runs the same image beside it", async () => {
    const items = [done, deployment({ image: OLD, by: "staging", uid: "s" })];
    const overlay = { kind: "Kustomization", name: "overlay" };
    const rolled = await watch({ deployments: [{ body: { items } }], pods: [[pod()]] }, overlay);
    expect(rolled.map(({ workload }) => workload.metadata.uid)).toEqual(["d"]);
  });
});

const labels = (tool: string, name: string, namespace = "flux-system") => ({
  labels: { [`${tool}.toolkit.fluxcd.io/name`]: name, [`${tool}.toolkit.fluxcd.io/namespace`]: namespace },
});
const production = [
  { kind: "Kustomization", metadata: { name: "production", namespace: "flux-system" } },
] as const;

it("includes workloads of the Kustomization that applies the manifest, but not those of staging", () => {
  expect(isAppliedBy(labels("kustomize", "production"), production, undefined)).toBe(true);
  expect(isAppliedBy(labels("kustomize", "staging"), production, undefined)).toBe(false);
  expect(isAppliedBy(labels("kustomize", "production", "other"), production, undefined)).toBe(false);
  expect(isAppliedBy({ labels: {} }, production, undefined)).toBe(false);
});

it("includes workloads of the Kustomization or HelmRelease that names the image", () => {
  const kustomization = { kind: "Kustomization", name: "apps", namespace: "flux-system" };
  expect(isAppliedBy(labels("kustomize", "apps"), production, kustomization)).toBe(true);
  const release = { kind: "HelmRelease", name: "blog" };
  expect(isAppliedBy(labels("helm", "blog", "web"), production, release)).toBe(true);
  expect(isAppliedBy(labels("helm", "blog-staging", "web"), production, release)).toBe(false);
  expect(isAppliedBy(labels("helm", "blog", "web"), production, { ...release, namespace: "x" })).toBe(false);
});
