import { describe, expect, it } from "vitest";
import { listApps } from "../../src/cluster/platform/apps/list-apps.ts";
import { composeDashboard } from "../../src/features/dashboard/compose.ts";
import { NO_READINGS } from "../../src/features/dashboard/readings.ts";
import { createDoctorInput } from "../../src/cluster/examination/doctor-input.ts";
import { clusterState } from "../../src/cluster/examination/examine/cluster.ts";
import { readObjects } from "../../src/cluster/examination/examine/objects.ts";
import { judgeHealth } from "../../src/cluster/examination/health.ts";
import { findUnexplained } from "../../src/cluster/examination/unexplained.ts";
import type { ApiCall } from "../../src/clients/kubernetes/api.ts";
import { SELF_HEALING_CHECKS } from "../../src/cluster/up/health.ts";
import { findRequiredProblems } from "../../src/features/upgrade/health.ts";
import { waitForRollout } from "../../src/features/upgrade/sync-manifests.ts";
import { buildDeployment, buildFolder, serveObjects } from "../fixtures/app-cluster.ts";
import { platformExamination } from "../fixtures/examination/platform.ts";
import { diagnose } from "../fixtures/examination/diagnose.ts";

/** The old pod serves, and the new one cannot pull its image. */
const STUCK = { replicas: 2, updatedReplicas: 1, readyReplicas: 1, availableReplicas: 1 };
const FINISHED = { ...STUCK, replicas: 1 };
const REASON = "the pods of its new version are not ready";
const NEW_POD = {
  metadata: {
    namespace: "shop",
    name: "web-5d9-x",
    labels: { "pod-template-hash": "5d9" },
    ownerReferences: [{ kind: "ReplicaSet", name: "web-5d9", controller: true }],
  },
  status: {
    phase: "Pending",
    containerStatuses: [
      {
        name: "web",
        image: "web:2",
        state: { waiting: { reason: "ErrImagePull", message: "web:2: not found" } },
      },
    ],
  },
};

const { signal } = new AbortController();
const { castle, at } = platformExamination();

function serve(status: object, id = "shop/web") {
  const { call } = serveObjects({
    kustomizations: [buildFolder("shop")],
    deployments: [buildDeployment(id, "shop", status)],
    pods: status === STUCK ? [NEW_POD] : [],
  });
  const version = { status: 200, body: { gitVersion: castle.kubernetes.version }, warnings: [] };
  return { call: async (request: ApiCall) => (request.path === "/version" ? version : call(request)) };
}

/** Examines a healthy cluster that also has the served objects. */
async function examine(api: ReturnType<typeof serve>) {
  const read = await readObjects(api, signal, false);
  const examination = platformExamination({ objects: (all) => [...all, ...read.objects] });
  const [healthy, added] = [examination.cluster, clusterState(read)];
  if (healthy.unreachable !== undefined || added.unreachable !== undefined)
    throw new Error("the cluster responds");
  const others = healthy.workloads.filter(({ name }) => added.workloads.every((one) => one.name !== name));
  return { ...examination, cluster: { ...healthy, workloads: [...others, ...added.workloads] } };
}

async function readDashboard(api: ReturnType<typeof serve>) {
  const { checks } = judgeHealth(await examine(api));
  const value = {
    checks,
    backups: { silent: "" },
    dataDisks: new Map(),
    certificates: new Map(),
    releases: new Map(),
  };
  return composeDashboard(castle, { ...NO_READINGS, health: { value } }, { events: [], charts: [], now: at });
}

function waitInUpgrade(api: ReturnType<typeof serve>) {
  const object = { apiVersion: "apps/v1", kind: "Deployment", metadata: { namespace: "shop", name: "web" } };
  return waitForRollout({ run: { signal, timeout: 1 }, api }, object);
}

describe("a Deployment whose old pod serves while the new one cannot pull its image", () => {
  it("is not ready in castle app list", async () => {
    expect(await listApps(serve(STUCK), castle, signal)).toMatchObject([
      { name: "shop", state: "not ready", message: `Deployment web: ${REASON}` },
    ]);
  });

  it("makes castle health unhealthy", async () => {
    const { healthy, checks } = judgeHealth(await examine(serve(STUCK)));
    expect(healthy).toBe(false);
    expect(checks.flatMap(({ findings }) => findings)).toMatchObject([
      { severity: "warning", object: "Deployment shop/web", message: REASON, application: "shop" },
    ]);
  });

  it("is not called an application if it belongs to castle's storage", async () => {
    const { checks } = judgeHealth(await examine(serve(STUCK, "castle-storage/provisioner")));
    expect(
      checks.flatMap(({ findings }) => findings).map(({ object, application }) => [object, application]),
    ).toEqual([["Deployment castle-storage/provisioner", undefined]]);
  });

  it("is reported once by the doctor, with its cause if a rule finds one", async () => {
    const examination = await examine(serve(STUCK));
    const { checks } = judgeHealth(examination);
    const found = diagnose(createDoctorInput(examination.objects, examination));
    const object = "Deployment shop/web";
    expect([...found, ...findUnexplained(checks, found)]).toMatchObject([{ disease: "image-pull", object }]);
    expect(findUnexplained(checks, [])).toMatchObject([{ disease: "workloads", object }]);
  });

  it("is the verdict of the dashboard", async () => {
    expect((await readDashboard(serve(STUCK))).verdict).toEqual({
      state: "warning",
      text: `Deployment shop/web: ${REASON}`,
    });
  });

  it("is not rolled out for castle upgrade", async () => {
    await expect(waitInUpgrade(serve(STUCK))).rejects.toMatchObject({ code: "lifecycle/timed-out" });
  });

  it("fails no check that castle up or castle upgrade waits for, even if it is CoreDNS", async () => {
    const { checks } = judgeHealth(await examine(serve(STUCK, "kube-system/coredns")));
    const failing = checks.filter(({ verdict }) => verdict !== "healthy");
    expect(failing.map(({ id }) => id)).toEqual(["workloads"]);
    expect(failing.filter(({ id }) => SELF_HEALING_CHECKS.has(id))).toEqual([]);
    expect(findRequiredProblems(failing)).toEqual([]);
  });
});

it("a Deployment is healthy for all five readers once its old pod is gone", async () => {
  const api = serve(FINISHED);
  const examination = await examine(api);
  expect(await listApps(api, castle, signal)).toMatchObject([{ state: "ready" }]);
  expect(judgeHealth(examination).healthy).toBe(true);
  expect(diagnose(createDoctorInput(examination.objects, examination))).toEqual([]);
  expect((await readDashboard(api)).findings).toEqual([]);
  await expect(waitInUpgrade(api)).resolves.toBeUndefined();
});
