import { afterAll, beforeAll, describe, expect, it } from "vitest";
import {
  restoreExternalVolumes,
  saveExternalVolumes,
} from "../../src/cluster/backup/restore/external-volumes.ts";
import { listForeignVolumes, PROXMOX_DRIVER } from "../../src/cluster/volumes/foreign.ts";
import { type ApiServer, openApiServer } from "../fixtures/api-server.ts";
import { memoryStore } from "../fixtures/memory-store.ts";
import { canRunLab } from "../fixtures/parts.ts";

const VOLUMES = "/api/v1/persistentvolumes";
const ATTACHMENTS = "/apis/storage.k8s.io/v1/volumeattachments";
const PATCH = { method: "PATCH", contentType: "application/merge-patch+json" } as const;

const nfs = { nfs: { server: "nas.example", path: "/media" }, mountOptions: ["hard"] };
const zone = { key: "topology.kubernetes.io/zone", operator: "In", values: ["pve1"] };
const disk = {
  csi: { driver: PROXMOX_DRIVER, volumeHandle: "home/pve1/local-lvm/vm-9999-pvc-1", fsType: "xfs" },
  nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [zone] }] } },
  persistentVolumeReclaimPolicy: "Delete",
};

const { signal } = new AbortController();
const run = { store: memoryStore(), signal, report: () => undefined, timeout: 10_000 };

async function createVolume({ api }: ApiServer, name: string, source: object, phase = "Bound") {
  const claimRef = { namespace: "blog", name, uid: "1" };
  const spec = { capacity: { storage: "1Gi" }, accessModes: ["ReadWriteOnce"], claimRef, ...source };
  const { status } = await api.call({ method: "POST", path: VOLUMES, body: { metadata: { name }, spec } });
  expect(status).toBe(201);
  await api.call({ ...PATCH, path: `${VOLUMES}/${name}/status`, body: { status: { phase } } });
}

async function readSpecs({ api }: ApiServer) {
  const volumes = await listForeignVolumes(api, signal);
  return Object.fromEntries(volumes.map(({ name, object }) => [name, object.spec]));
}

describe.skipIf(!canRunLab)("external volumes, from one real API server to the next", () => {
  let old: ApiServer;
  let next: ApiServer;

  beforeAll(async () => {
    [old, next] = await Promise.all([openApiServer(), openApiServer()]);
  }, 120_000);
  afterAll(() => Promise.all([old.close(), next.close()]), 30_000);

  it("writes to the store only if there are any, and only when they change", async () => {
    await createVolume(old, "local", { hostPath: { path: "/var/local" } });
    expect(await saveExternalVolumes(run, old.api)).toBe(false);
    await createVolume(old, "media", nfs);
    await createVolume(old, "database", disk);
    await createVolume(old, "newer", disk);
    await createVolume(old, "released", nfs, "Released");
    await createVolume(old, "deleted", disk, "Released");
    expect(await saveExternalVolumes(run, old.api)).toBe(true);
    expect(await saveExternalVolumes(run, old.api)).toBe(false);
  });

  it("reserves them for their claims, even if the empty cluster was saved first", async () => {
    await createVolume(next, "older", { ...nfs, claimRef: { namespace: "blog", name: "newer", uid: "2" } });
    await saveExternalVolumes(run, next.api);
    await restoreExternalVolumes(run, next.api);
    const specs = await readSpecs(next);
    expect(Object.keys(specs)).toEqual(["database", "media", "newer", "older", "released"]);
    expect(specs).toMatchObject({ media: nfs, database: disk });
    expect(specs["database"]?.claimRef).toEqual({ namespace: "blog", name: "database" });
  });

  it("keeps the data of volumes that have lost their claim", async () => {
    const released = { claimRef: { uid: expect.any(String) }, persistentVolumeReclaimPolicy: "Retain" };
    expect(await readSpecs(next)).toMatchObject({ released, newer: released });
  });

  it("forgets a volume that the user has deleted", async () => {
    const path = `${VOLUMES}/media`;
    await next.api.call({ method: "DELETE", path });
    await next.api.call({ ...PATCH, path, body: { metadata: { finalizers: null } } });
    await restoreExternalVolumes(run, next.api);
    expect(await readSpecs(next)).not.toHaveProperty("media");
    await saveExternalVolumes(run, next.api);
    expect((await run.store.get("external-volumes"))?.reveal()).not.toContain('"media"');
  });

  it("deletes the attachments of proxmox-csi only in a restored etcd", async () => {
    for (const attacher of [PROXMOX_DRIVER, "other.example"]) {
      const spec = { attacher, nodeName: "a", source: { persistentVolumeName: "database" } };
      await next.api.call({
        method: "POST",
        path: ATTACHMENTS,
        body: { metadata: { name: attacher }, spec },
      });
    }
    await restoreExternalVolumes(run, next.api);
    expect((await next.api.call({ path: ATTACHMENTS })).body).toHaveProperty("items.length", 2);
    await restoreExternalVolumes({ ...run, snapshot: new Uint8Array() }, next.api);
    const { body } = await next.api.call({ path: ATTACHMENTS });
    expect(body).toMatchObject({ items: [{ spec: { attacher: "other.example" } }] });
  });
});
