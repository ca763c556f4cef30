import { describe, expect, it } from "vitest";
import { partial } from "../../../test/fixtures/partial.ts";
import { encodeKeys } from "../../../test/fixtures/simulation/world/snapshot.ts";
import { Pods } from "../../clients/kubernetes/model/pod.ts";
import type { Api } from "../../clients/kubernetes/model/read.ts";
import type { HeldVolume } from "../../formats/backup/contents.ts";
import { encodeField as field } from "../../clients/etcd/protobuf.ts";
import { parseHistory } from "../../cluster/backup/take/read-etcd.ts";
import { known } from "../../spec/known.ts";
import { summarizeDrill } from "../backup/verify/verify-backup.ts";
import { watchApplications } from "./drill.ts";
import { judgeApplications, type TwinObservation } from "./judge-applications.ts";
import { listSnapshotPods } from "../../cluster/backup/files/saved-pods.ts";
import type { Twin } from "./twin.ts";
import { NOT_BACKED_UP, type TwinVolume } from "./twin-volumes.ts";

const NAME = "Cluster shop/db";
const ago = (seconds: number) => new Date(Date.now() - 1000 * seconds).toISOString();
const since = Date.parse(ago(3_600));

/** The status of a pod with one container. The twin was started an hour ago. */
function buildStatus(container: object, ready = false) {
  const conditions = [{ type: "Ready", status: ready ? "True" : "False" }];
  return { conditions, containerStatuses: [{ image: "postgres:17", ready, ...container }] };
}
const runFor = (seconds: number, ready = true) =>
  buildStatus({ state: { running: { startedAt: ago(seconds) } } }, ready);
const waitFor = (reason: string) => buildStatus({ state: { waiting: { reason } } });
const CRASHED = buildStatus({
  state: { waiting: { reason: "CrashLoopBackOff" } },
  lastState: { terminated: { startedAt: ago(60), message: "could not locate a valid checkpoint\u001B[2J" } },
});

function buildPod(status: object, { claims = ["data"], kind = "Cluster", annotations = {} } = {}) {
  const metadata = { namespace: "shop", name: "db-1", annotations, ownerReferences: [{ kind, name: "db" }] };
  const volumes = claims.map((claimName) => ({ persistentVolumeClaim: { claimName } }));
  return Pods.shape.parse({ metadata, spec: { volumes }, status });
}

function buildVolume(name: string, content: number | string = 12): TwinVolume {
  const data =
    typeof content === "string" ? { reason: content } : { copy: partial<HeldVolume>({ files: content }) };
  return { name: `pv-${name}`, claim: `shop/${name}`, bytes: 0, ...data };
}

const HEALTHY: TwinObservation = {
  saved: [{ workload: NAME, claims: ["shop/data"], hasFinished: false }],
  pods: [buildPod(runFor(60))],
  volumes: [buildVolume("data")],
  bound: new Map([["shop/data", "pv-data"]]),
  lacks: new Map(),
  lostImages: [],
  since,
};
const EXCLUDED = "it is excluded from backups";
const lack = (reason: string, name = "data") => ({
  volumes: [...(name === "data" ? [] : HEALTHY.volumes), buildVolume(name, reason)],
  lacks: new Map([[NAME, reason]]),
});
const withStatus = (...statuses: object[]) => ({ pods: statuses.map((status) => buildPod(status)) });
const withCache = (status: object) => ({
  ...lack(EXCLUDED, "cache"),
  pods: [buildPod(status, { claims: ["data", "cache"] })],
});
const SKIPPED = buildPod(CRASHED, { annotations: { "castle.dev/backup-verify": "false" } });

it.each<[string, Partial<TwinObservation>, string, boolean, string?]>([
  ["runs on its restored volume", {}, "started", false],
  ["crashes", withStatus(CRASHED), "failed", true, "CrashLoopBackOff: could not locate a valid checkpoint"],
  ["never becomes ready", withStatus(runFor(600, false)), "failed", true, "its pod is not ready"],
  ["is ready for only a moment", withStatus(runFor(1)), "failed", true, "it did not keep running for 30 s"],
  [
    "has a replica that crashes",
    withStatus(runFor(60), waitFor("ContainerCreating"), CRASHED),
    "failed",
    true,
  ],
  ["lacks a Secret", withStatus(waitFor("CreateContainerConfigError")), "failed", true],
  ["has lost its pods", { pods: [] }, "failed", true, "it has no pods"],
  ["is ready only in the backup's own status", withStatus(runFor(86_400)), "untested", false],
  ["needs a device", withStatus({ phase: "Pending" }), "untested", false],
  [
    "has a private image",
    withStatus(waitFor("ImagePullBackOff")),
    "untested",
    false,
    "this machine cannot pull postgres:17",
  ],
  [
    "has a deleted image",
    { ...withStatus(waitFor("ErrImagePull")), lostImages: ["postgres:17"] },
    "failed",
    true,
  ],
  [
    "was backed up without files",
    { volumes: [buildVolume("data", 0)] },
    "empty",
    true,
    "the backup has no files of its claims",
  ],
  [
    "was created again",
    { bound: new Map([["shop/data", "pvc-new"]]) },
    "empty",
    true,
    "it uses a new volume",
  ],
  ["is not protected", lack(NOT_BACKED_UP), "empty", true, NOT_BACKED_UP],
  ["is not protected, and crashes", { ...lack(NOT_BACKED_UP), ...withStatus(CRASHED) }, "failed", true],
  ["is excluded", lack(EXCLUDED), "empty", false, EXCLUDED],
  ["is excluded, and crashes", { ...lack(EXCLUDED), ...withStatus(CRASHED) }, "untested", false],
  ["has an excluded cache", withCache(runFor(60)), "empty", false],
  ["has an excluded cache, and crashes", withCache(CRASHED), "failed", true],
  ["is annotated", { pods: [SKIPPED] }, "untested", false],
])("a database that %s", (_, change, ...[outcome, fails, reason]) => {
  expect(judgeApplications({ ...HEALTHY, ...change })).toMatchObject([
    { name: NAME, outcome, fails, ...(reason && { reason }) },
  ]);
});

it("counts no workload without data, and names a claim that only a Job uses", () => {
  const pods = [
    ...HEALTHY.pods,
    buildPod(CRASHED, { kind: "StatefulSet", claims: [] }),
    buildPod(runFor(60), { kind: "Job", claims: ["reports"] }),
  ];
  const judged = judgeApplications({
    ...HEALTHY,
    pods,
    volumes: [...HEALTHY.volumes, buildVolume("reports")],
  });
  expect(summarizeDrill(judged)).toEqual({
    passed: true,
    total: 2,
    others: ["PersistentVolumeClaim shop/reports"],
  });
});

describe("with two replicas", () => {
  const saved = ["data", "second"].map((name) => ({
    workload: NAME,
    claims: [`shop/${name}`],
    hasFinished: false,
  }));
  const both = { ...HEALTHY, saved, volumes: [...HEALTHY.volumes, buildVolume("second")] };
  const second = (status: object) => [...HEALTHY.pods, buildPod(status, { claims: ["second"] })];
  const bindSecond = (volume: string) => new Map([...HEALTHY.bound, ["shop/second", volume]]);

  it.each([
    ["is missing", HEALTHY.pods],
    ["has failed", second({ phase: "Failed" })],
  ])("waits for one that %s", (_, pods) => {
    expect(judgeApplications({ ...both, pods, bound: bindSecond("pv-second") })).toMatchObject([
      { outcome: "failed", fails: true, isPending: true, reason: "no pod uses shop/second" },
    ]);
  });

  it("needs the restored volume of each", () => {
    const pods = second(runFor(60));
    expect(judgeApplications({ ...both, pods, bound: bindSecond("pv-second") })).toMatchObject([
      { outcome: "started" },
    ]);
    expect(judgeApplications({ ...both, pods, bound: bindSecond("pvc-new") })).toMatchObject([
      { outcome: "empty", fails: true, reason: "it uses a new volume" },
    ]);
  });

  it("lets an operator clone one again if both have the same base backup", () => {
    const volumes = HEALTHY.volumes.flatMap((one) => [
      one,
      { ...buildVolume("second"), copy: known(one.copy) },
    ]);
    expect(
      judgeApplications({ ...both, volumes, pods: second(runFor(60)), bound: bindSecond("pvc-new") }),
    ).toMatchObject([{ outcome: "started" }]);
  });
});

it.each(["Succeeded", "Failed"])("does not count a pod that ran once, and is now %s", (phase) => {
  const metadata = { namespace: "shop", name: "import" };
  const volumes = [{ persistentVolumeClaim: { claimName: "data" } }];
  const once = Pods.shape.parse({ metadata, spec: { restartPolicy: "Never", volumes }, status: { phase } });
  const saved = [
    ...HEALTHY.saved,
    { workload: "Pod shop/import", claims: ["shop/data"], hasFinished: false },
  ];
  expect(judgeApplications({ ...HEALTHY, saved, pods: [...HEALTHY.pods, once] })).toMatchObject([
    { name: NAME, outcome: "started" },
  ]);
});

it("fails a drill that has tested nothing", () => {
  expect(summarizeDrill(judgeApplications({ ...HEALTHY, pods: [SKIPPED] })).passed).toBe(false);
});

it("finds a pod's workload and claims in a snapshot", () => {
  const owner = field(13, field(1, "ReplicaSet"), field(3, "blog-5d"), Buffer.of(6 << 3, 1));
  const label = field(11, field(1, "pod-template-hash"), field(2, "5d"));
  const volume = field(1, field(1, "files"), field(2, field(10, field(1, "uploads"))));
  const pod = field(2, field(1, field(1, "blog-5d-x"), field(3, "shop"), label, owner), field(2, volume));
  const value = Buffer.concat([Buffer.from("k8s\0"), pod]);
  const snapshot = encodeKeys([{ key: "/registry/pods/shop/blog-5d-x", revision: 1, value }]);
  expect(listSnapshotPods(parseHistory(snapshot, "test").keysAt())).toMatchObject([
    { workload: "Deployment shop/blog", claims: ["shop/uploads"] },
  ]);
});

it.each([
  ["waits for a database that recovers", 60_000, { outcome: "started", fails: false }],
  ["ends at the timeout", 0, { outcome: "failed", fails: true, reason: "its pod is not ready" }],
])("the drill %s", async (_, timeout, expected) => {
  const statuses = [runFor(60, false), runFor(60)];
  const claim = { metadata: { namespace: "shop", name: "data" }, spec: { volumeName: "pv-data" } };
  const api: Api = {
    call: async ({ path }) => {
      const item = path.endsWith("/pods") ? buildPod(statuses.shift() ?? {}) : claim;
      return { status: 200, body: { items: [item] }, warnings: [] };
    },
  };
  const run = partial<Twin["run"]>({ timeout, signal: new AbortController().signal, report: () => {} });
  const twin = partial<Twin>({
    run,
    volumes: HEALTHY.volumes,
    lostImages: [],
    listUntestable: async () => new Map(),
  });
  expect((await watchApplications(twin, api, HEALTHY)).applications).toEqual([{ name: NAME, ...expected }]);
});
