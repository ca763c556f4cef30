import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { KubernetesApi } from "../../src/clients/kubernetes/api.ts";
import { applyObjects } from "../../src/clients/kubernetes/apply.ts";
import { Leases, Nodes } from "../../src/clients/kubernetes/model/core.ts";
import { Pods } from "../../src/clients/kubernetes/model/pod.ts";
import { find, get, list } from "../../src/clients/kubernetes/model/read.ts";
import {
  PersistentVolumeClaims,
  PersistentVolumes,
  VolumeAttachments,
} from "../../src/clients/kubernetes/model/storage.ts";
import { moveRecovery, moveVolume } from "../../src/cluster/backup/restore/move-volume.ts";
import type { RecoverySession } from "../../src/cluster/backup/restore/recovery-session.ts";
import { readDefinitions } from "../../src/cluster/backup/volumes/claims/definitions.ts";
import { toRecoveryHold } from "../../src/cluster/backup/volumes/holds.ts";
import { endFormerElections } from "../../src/cluster/backup/volumes/paused-workloads.ts";
import { deleteVolume } from "../../src/cluster/volumes/persistent-volumes.ts";
import { removeNodes } from "../../src/features/restore/move/former-nodes.ts";
import { known } from "../../src/spec/known.ts";
import { openApiServer, start } from "../fixtures/api-server.ts";
import { partial } from "../fixtures/partial.ts";
import { canRunLab, part } from "../fixtures/parts.ts";
import { buildStaticClaim, describeNodeFolder } from "../fixtures/static-claims.ts";

const { signal } = new AbortController();
const EVENTUALLY = { interval: 200, timeout: 240_000 };
const CONTROLLERS = "persistentvolume-binder,pv-protection,pvc-protection,serviceaccount";

describe.skipIf(!canRunLab)(
  "a cluster on other nodes, with a real API server and controller manager",
  { timeout: 600_000 },
  () => {
    const ends: (() => Promise<void>)[] = [];
    let api: KubernetesApi;
    const apply = (...objects: Parameters<typeof applyObjects>[1]) =>
      applyObjects(api, objects, { force: true, signal });
    const putLease = async (name: string) => {
      const metadata = { namespace: "kube-system", name };
      const spec = {
        holderIdentity: "former",
        leaseDurationSeconds: 86_400,
        renewTime: new Date().toISOString().replace("Z", "000Z"),
      };
      const lease = { apiVersion: "coordination.k8s.io/v1", kind: "Lease", metadata, spec };
      await apply(lease);
      return BigInt((await get(api, Leases, { ...metadata, signal })).metadata.resourceVersion ?? "");
    };
    const readHolder = async (name: string) =>
      (await find(api, Leases, { namespace: "kube-system", name, signal }))?.spec.holderIdentity;
    let revision: bigint;

    beforeAll(async () => {
      const [server, folder] = [await openApiServer(), await mkdtemp(join(tmpdir(), "castle-moved-"))];
      ends.push(
        () => rm(folder, { recursive: true }),
        () => server.close(),
      );
      ({ api } = server);
      for (const name of ["kube-controller-manager", "source-controller-leader-election"])
        await putLease(name);
      revision = await putLease("kured");
      await putLease("kustomize-controller-leader-election");
      await writeFile(join(folder, "kubeconfig"), server.kubeconfig.reveal());
      const args = [
        `--kubeconfig=${folder}/kubeconfig`,
        "--secure-port=0",
        `--controllers=${CONTROLLERS}`,
        "--leader-elect-lease-duration=10m",
        "--leader-elect-renew-deadline=5m",
      ];
      ends.push(await start(await part("kube-controller-manager"), join(folder, "log"), args));
    }, 900_000);
    afterAll(async () => {
      for (const end of ends.toReversed()) await end();
    });

    it("ends the backup's elections, but no later one and no other Lease", async () => {
      await endFormerElections(api, revision, signal);
      const names = ["source-controller-leader-election", "kured", "kustomize-controller-leader-election"];
      expect(await Promise.all(names.map(readHolder))).toEqual([undefined, "former", "former"]);
      await expect.poll(() => readHolder("kube-controller-manager"), EVENTUALLY).toMatch(/_/);
    });

    it("removes a Node at once, with its pods and attachments", async () => {
      for (const name of ["gone", "stays"]) {
        const objects = [
          { apiVersion: "v1", kind: "Node", metadata: { name } },
          { apiVersion: "v1", kind: "ServiceAccount", metadata: { name: "default", namespace: "default" } },
          {
            apiVersion: "v1",
            kind: "Pod",
            metadata: { name, namespace: "default" },
            spec: { nodeName: name, containers: [{ name, image: name }] },
          },
          {
            apiVersion: "storage.k8s.io/v1",
            kind: "VolumeAttachment",
            metadata: { name },
            spec: { nodeName: name, attacher: "csi.test", source: { persistentVolumeName: name } },
          },
        ];
        for (const object of objects) await apply(object);
      }
      await removeNodes(api, ["gone", "never-there"], signal);
      const lists = await Promise.all([
        list(api, Nodes, { signal }),
        list(api, Pods, { signal }),
        list(api, VolumeAttachments, { signal }),
      ]);
      expect(lists.flat().map(({ metadata }) => metadata.name)).toEqual(["stays", "stays", "stays"]);
    });

    it.each(["bound", "lost"])("binds a %s claim to the same folder on another node", async (name) => {
      const claim = { namespace: "default", name };
      await apply(...buildStaticClaim(claim, describeNodeFolder("gone", `/var/${name}`)));
      const readPhase = async () =>
        (await get(api, PersistentVolumeClaims, { ...claim, signal })).status.phase;
      const readVolume = () => get(api, PersistentVolumes, { name: `default-${name}`, signal });
      await expect.poll(readPhase, EVENTUALLY).toBe("Bound");
      const saved = known(
        (await readDefinitions(api, signal)).find((one) => one.claim.metadata.name === name),
      );
      const hold = toRecoveryHold(moveRecovery({ saved }, "stays", undefined));
      // As after a kill between the deletion and the creation.
      if (name === "lost") await deleteVolume(api, (await readVolume()).metadata, signal);
      await expect.poll(readPhase, EVENTUALLY).toBe(name === "lost" ? "Lost" : "Bound");

      await moveVolume(partial<RecoverySession>({ api, signal }), hold);
      await expect
        .poll(readVolume, EVENTUALLY)
        .toMatchObject({ spec: describeNodeFolder("stays", `/var/${name}`), status: { phase: "Bound" } });
      await expect.poll(readPhase, EVENTUALLY).toBe("Bound");
      const { uid } = (await readVolume()).metadata;
      await moveVolume(partial<RecoverySession>({ api, signal }), hold);
      expect((await readVolume()).metadata.uid).toBe(uid);
    });
  },
);
