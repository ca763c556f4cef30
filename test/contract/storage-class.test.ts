import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { applyObjects } from "../../src/clients/kubernetes/apply.ts";
import { reconcileStorage } from "../../src/cluster/up/storage.ts";
import { buildAgent } from "../../src/cluster/volumes/agent-bundle.ts";
import { buildStorageObjects, NAMESPACE_OBJECT } from "../../src/cluster/volumes/storage-class.ts";
import {
  bindVolume,
  bindWaitingClaims,
  deleteClaim,
  listPersistentVolumes,
  selectByClaim,
  unbindVolume,
} from "../../src/cluster/volumes/persistent-volumes.ts";
import { type ApiServer, openApiServer } from "../fixtures/api-server.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { parseCastle } from "../fixtures/proxmox-spec.ts";

const CLAIMS = "/api/v1/namespaces/default/persistentvolumeclaims";
const PODS = "/api/v1/namespaces/default/pods";
const { signal } = new AbortController();
let server: ApiServer;

const toClaim = (name: string) => ({ namespace: "default", name });
const read = async (path: string) => (await server.api.call({ path })).body;
const patch = (path: string, body: object) =>
  server.api.call({ method: "PATCH", path, body, contentType: "application/merge-patch+json" });
const bind = (name: string, node: string) => bindVolume(server.api, { claim: toClaim(name), node }, signal);
const listVolumes = async (name: string) =>
  selectByClaim(await listPersistentVolumes(server.api, signal), toClaim(name));
const findVolumePath = async (name: string) =>
  `/api/v1/persistentvolumes/${(await listVolumes(name))[0]?.name}`;

async function createClaim(name: string, spec = {}, metadata = {}) {
  const defaults = {
    storageClassName: "castle",
    accessModes: ["ReadWriteOnce"],
    resources: { requests: { storage: "1Gi" } },
  };
  const body = { metadata: { name, ...metadata }, spec: { ...defaults, ...spec } };
  expect(await server.api.call({ method: "POST", path: CLAIMS, body })).toMatchObject({ status: 201 });
}

/** Asks for an empty volume as the scheduler does. */
async function provision(name: string): Promise<string> {
  const annotations = { "volume.kubernetes.io/selected-node": "a" };
  const { status, body } = await patch(`${CLAIMS}/${name}?dryRun=All`, { metadata: { annotations } });
  return status === 200 ? "allowed" : JSON.stringify(body);
}

describe.skipIf(!canRunLab)("the storage class on a real API server", () => {
  beforeAll(async () => {
    server = await openApiServer();
    const objects = buildStorageObjects(
      [{ name: "a", taints: [] }],
      buildAgent("binder", Buffer.from("code")),
    );
    await applyObjects(server.api, [NAMESPACE_OBJECT, ...objects]);
  });
  afterAll(() => server.close());

  it("provisions only after the binder has found no data", async () => {
    await createClaim("new", {}, { annotations: { "castle.dev/new-volume": "copied from another claim" } });
    await expect.poll(() => provision("new"), { timeout: 30_000 }).toContain("already has data");
    await bindWaitingClaims(server.api, signal);
    expect(await provision("new")).toBe("allowed");
    expect(await bindWaitingClaims(server.api, signal)).toEqual([]);
  });

  it("gives data to each later claim of its name, whatever its size and mode", async () => {
    await bind("kept", "a");
    const [volume] = await listVolumes("kept");
    for (const [mode, storage] of [
      ["ReadWriteOnce", "1Gi"],
      ["ReadWriteOncePod", "5Ti"],
    ]) {
      await createClaim("kept", { accessModes: [mode], resources: { requests: { storage } } });
      expect(await bindWaitingClaims(server.api, signal)).toEqual(["default/kept: bound to its data on a"]);
      expect(await read(`${CLAIMS}/kept`)).toMatchObject({
        metadata: { uid: (await listVolumes("kept"))[0]?.claimUid },
        spec: { volumeName: volume?.name },
      });
      expect(await read(await findVolumePath("kept"))).toMatchObject({
        spec: { accessModes: [mode], capacity: { storage } },
      });
      await deleteClaim(server.api, toClaim("kept"), signal);
      expect(await read(`${CLAIMS}/kept`)).toMatchObject({ code: 404 });
    }
  });

  it("moves a bound volume under its name, and deletes the pod on the previous node", async () => {
    await createClaim("moved");
    await bind("moved", "a");
    const [before] = await listVolumes("moved");
    for (const nodeName of ["a", "b"]) {
      const volumes = [{ name: "data", persistentVolumeClaim: { claimName: "moved" } }];
      const spec = {
        nodeName,
        volumes,
        terminationGracePeriodSeconds: 0,
        containers: [{ name: "app", image: "app" }],
      };
      await server.api.call({ method: "POST", path: PODS, body: { metadata: { name: nodeName }, spec } });
    }
    await bind("moved", "b");
    expect(await listVolumes("moved")).toEqual([{ ...before, node: "b", uid: expect.any(String) }]);
    expect(await read(PODS)).toMatchObject({ items: [{ metadata: { name: "b" } }] });
  });

  it("completes a resize", async () => {
    await createClaim("grown");
    await bind("grown", "a");
    await patch(`${CLAIMS}/grown/status`, { status: { phase: "Bound", capacity: { storage: "1Gi" } } });
    await patch(`${CLAIMS}/grown`, { spec: { resources: { requests: { storage: "2Gi" } } } });
    expect(await bindWaitingClaims(server.api, signal)).toEqual(["default/grown: resized to 2Gi"]);
    expect(await bindWaitingClaims(server.api, signal)).toEqual([]);
  });

  it("leaves a claim of another class alone", async () => {
    await createClaim("foreign", { storageClassName: "nfs" });
    await bind("foreign", "a");
    await bind("foreign", "b");
    await bindWaitingClaims(server.api, signal);
    expect(await listVolumes("foreign")).toMatchObject([{ node: "b", claimUid: undefined }]);
    expect(await provision("foreign")).toBe("allowed");
  });

  it("keeps a volume reserved until castle deletes it", async () => {
    await bind("guarded", "a");
    const path = await findVolumePath("guarded");
    const remove = () => server.api.call({ method: "DELETE", path: `${path}?dryRun=All` });
    await expect
      .poll(remove, { timeout: 30_000 })
      .toMatchObject({ body: { message: expect.stringContaining("castle volumes delete") } });
    for (const spec of [
      { claimRef: null },
      { claimRef: { namespace: "other" } },
      { persistentVolumeReclaimPolicy: "Delete" },
    ])
      expect(JSON.stringify(await patch(path, { spec }))).toContain("keeps its claim");
    await unbindVolume(server.api, toClaim("guarded"), signal);
    expect(await listVolumes("guarded")).toEqual([]);
  });

  it.each([
    ["shared", { accessModes: ["ReadWriteMany"] }, {}, "use ReadWriteOnce"],
    ["block", { volumeMode: "Block" }, {}, "no block devices"],
    ["clone", { dataSource: { kind: "PersistentVolumeClaim", name: "new" } }, {}, "from a dataSource"],
    [
      "job-scratch",
      {},
      { ownerReferences: [{ apiVersion: "v1", kind: "Pod", name: "job", uid: "1" }] },
      "emptyDir",
    ],
  ])("explains why the claim %s gets no volume", async (name, spec, metadata, reason) => {
    await createClaim(name, spec, metadata);
    await bindWaitingClaims(server.api, signal);
    expect(await provision(name)).toContain(reason);
  });

  it("is removed when the spec has no storage", async () => {
    const castle = parseCastle("castle: home\nhypervisor: lab");
    await reconcileStorage({ castle, signal, timeout: 30_000, report: () => undefined }, server.api);
    for (const kind of [
      "storage.k8s.io/v1/storageclasses",
      "apps/v1/daemonsets",
      "admissionregistration.k8s.io/v1/validatingadmissionpolicies",
    ])
      expect(await read(`/apis/${kind}`)).toMatchObject({ items: [] });
  });
});
