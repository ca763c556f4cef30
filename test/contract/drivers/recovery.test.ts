import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { SavedClaim } from "../../../src/formats/backup/contents.ts";
import { get } from "../../../src/clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims, PersistentVolumes } from "../../../src/clients/kubernetes/model/storage.ts";
import { createObject, patchObject } from "../../../src/clients/kubernetes/model/write.ts";
import {
  detachDefinition,
  readDefinitions,
  renewDefinition,
} from "../../../src/cluster/backup/volumes/claims/definitions.ts";
import { listHolds } from "../../../src/cluster/backup/volumes/holds.ts";
import { deleteClaim } from "../../../src/cluster/volumes/persistent-volumes.ts";
import { type ApiServer, openApiServer } from "../../fixtures/api-server.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { DriverCluster, signal } from "./driver-cluster.ts";

let server: ApiServer;
const SNAPSHOT = { apiGroup: "snapshot.storage.k8s.io", kind: "VolumeSnapshot", name: "monday" };
const CLONE = { kind: "PersistentVolumeClaim", name: "original" };
const POPULATOR = { apiGroup: "volsync.backube", kind: "ReplicationDestination", name: "offsite" };
const [PATIENT_MS, IMPATIENT_MS] = [600_000, 2_000];

/** Backs the claims up and deletes them. Their definitions have the sources, as those of every release do. */
async function loseClaims(sources: Record<string, object>) {
  const cluster = await DriverCluster.open(server);
  for (const [name, dataSourceRef] of Object.entries(sources))
    await cluster.addClaim(name, { dataSourceRef });
  const { held } = await cluster.backUp();
  const saved = (await readDefinitions(cluster.api, signal)).map(detachDefinition);
  for (const { claim } of saved) await deleteClaim(cluster.api, claim.metadata, signal);
  const createAsSaved = async ({ claim }: SavedClaim) =>
    createObject(cluster.api, PersistentVolumeClaims, claim, signal);
  return { cluster, held, saved, createAsSaved };
}

describe.skipIf(!canRunLab)("the recovery of other drivers' claims", { timeout: 180_000 }, () => {
  beforeAll(async () => void (server = await openApiServer()), 120_000);
  afterAll(() => server.close(), 30_000);

  it("restores those from a snapshot or a clone, also if 0.5.0 has created them, and warns", async () => {
    const sources = { clone: CLONE, snapshot: SNAPSHOT, stuck: SNAPSHOT };
    const { cluster, held, saved, createAsSaved } = await loseClaims(sources);
    await Promise.all(saved.slice(-1).map(createAsSaved));
    expect(await cluster.recover(saved, held, 10_000)).toEqual([]);
    for (const [name, source] of Object.entries(sources)) {
      expect(await cluster.read(name)).toBe(name);
      expect(cluster.warnings).toContainEqual(
        expect.stringContaining(
          `family/${name} was created without its source, the ${source.kind} ${source.name}`,
        ),
      );
    }
    expect(await listHolds(cluster.api, signal)).toEqual([]);
  });

  it("keeps a populator's files, and says so", async () => {
    const { cluster, held, saved } = await loseClaims({ wiki: POPULATOR });
    expect(await cluster.recover(saved, held, IMPATIENT_MS)).toEqual([
      expect.stringContaining("The ReplicationDestination offsite has not filled its volume"),
    ]);
    await cluster.provision("wiki", "from VolSync");
    expect(await cluster.recover(saved, held, PATIENT_MS)).toEqual([]);
    expect(await cluster.read("wiki")).toBe("from VolSync");
    expect(cluster.warnings.at(-1)).toMatch(
      /files of its ReplicationDestination offsite.*volumes restore family\/wiki/,
    );
  });

  it("does without a populator that has nothing, if the user names the same class", async () => {
    const { cluster, held, saved, createAsSaved } = await loseClaims({ wiki: POPULATOR });
    await Promise.all(saved.map(createAsSaved));
    const renewed = saved.map((one) => renewDefinition(one, "fast"));
    expect(await cluster.recover(renewed, held, 10_000)).toEqual([]);
    expect(await cluster.read("wiki")).toBe("wiki");
  });

  it("replaces a deleted image of Ceph RBD without waiting, but not one that fails for another reason", async () => {
    const cluster = await DriverCluster.open(server);
    await cluster.addClaim("photos");
    const { held } = await cluster.backUp();
    const saved = await readDefinitions(cluster.api, signal);
    const name = saved[0]?.claim.spec.volumeName ?? "";
    await patchObject(
      cluster.api,
      PersistentVolumes,
      { name, signal },
      { spec: { persistentVolumeReclaimPolicy: "Delete" } },
    );
    const failWith = (cause: string) => (_: string, volume: string) =>
      volume === name
        ? `MountVolume.MountDevice failed for volume "${name}" : rpc error: code = Internal desc = error generating volume 0001-0009-rook-ceph-1: ${cause}`
        : undefined;
    cluster.refuse = failWith("failed to get connection: connecting failed: rados: ret=-110");
    expect(await cluster.recover(saved, held, IMPATIENT_MS)).toHaveLength(1);
    expect((await cluster.findClaim("photos"))?.spec.volumeName).toBe(name);

    cluster.refuse = failWith("Failed as image not found (internal RBD image not found)");
    expect(await cluster.recover(saved, held, PATIENT_MS)).toEqual([]);
    expect((await cluster.findClaim("photos"))?.spec.volumeName).not.toBe(name);
    expect(await cluster.read("photos")).toBe("photos");
    const former = await get(cluster.api, PersistentVolumes, { name, signal });
    expect(former.spec.persistentVolumeReclaimPolicy).toBe("Retain");
  });
});
