import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import type { SavedClaim } from "../../src/formats/backup/contents.ts";
import { createFolderStorage } from "../../src/clients/storage/folder.ts";
import { CastleError } from "../../src/support/errors/castle-error.ts";
import { Namespaces, ServiceAccounts } from "../../src/clients/kubernetes/model/core.ts";
import { Pods } from "../../src/clients/kubernetes/model/pod.ts";
import { get, list } from "../../src/clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims, PersistentVolumes } from "../../src/clients/kubernetes/model/storage.ts";
import { createObject, patchObject } from "../../src/clients/kubernetes/model/write.ts";
import type { CastleRun } from "../../src/cluster/infrastructure/castle-run.ts";
import { recoverClaims } from "../../src/cluster/backup/restore/recover-claims.ts";
import { recreateClaims, saveClaims } from "../../src/cluster/backup/restore/saved-claims.ts";
import { chooseSnapshots, listRestoreEffects } from "../../src/cluster/backup/restore/choose-snapshots.ts";
import { holdClaims, listHeldClaims } from "../../src/cluster/backup/restore/hold-claims.ts";
import { Secret } from "../../src/support/secret.ts";
import { sha256 } from "../../src/support/sha256.ts";
import type { OpenCopies } from "../../src/cluster/backup/volumes/claims/copies.ts";
import {
  detachDefinition,
  nameSaved,
  readDefinitions,
} from "../../src/cluster/backup/volumes/claims/definitions.ts";
import { withBackupLease } from "../../src/cluster/backup/volumes/claims/lease.ts";
import { surveyBackup } from "../../src/cluster/backup/volumes/claims/survey-backup.ts";
import { listRecoveries, placeRecoveries, releaseHolds } from "../../src/cluster/backup/volumes/holds.ts";
import { deleteClaim } from "../../src/cluster/volumes/persistent-volumes.ts";
import { type ApiServer, openApiServer } from "../fixtures/api-server.ts";
import { memoryStore } from "../fixtures/memory-store.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { TEMPORARY_LABEL } from "../../src/formats/kubernetes-keys.ts";

const { signal } = new AbortController();
const namespace = "family";
const store = memoryStore();
const castle = { nodes: [], backup: { volumes: { include: ["*/*"], exclude: ["family/cache"] } } };
const unreachable = () => Promise.reject(new CastleError("backup/place", { message: "S3 is down" }));

function createRun(openCopies: () => Promise<unknown>, overrides = {}) {
  const selectWaiting = async (claims: readonly SavedClaim[]) => {
    const candidates = claims.map((saved) => ({
      claim: nameSaved(saved),
      saved,
      waits: "if-unknown" as const,
    }));
    // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- only the names of the copies matter
    const open = openCopies as OpenCopies;
    return listHeldClaims(listRestoreEffects(await chooseSnapshots(open, castle.backup.volumes, candidates)));
  };
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- no machine is involved
  return {
    castle,
    store,
    signal,
    report: () => undefined,
    recovery: { openCopies, selectWaiting },
    ...overrides,
  } as unknown as CastleRun;
}

/** A copy in a repository whose snapshot is an empty file. */
function createCopy(claim: string) {
  const repository = { castle: "home", storage: { read: () => Promise.resolve(Buffer.of()) } };
  return { claim, snapshot: sha256(""), taken: "2027-01-01T00:00:00Z", files: 1, bytes: 1, repository };
}

async function addClaim({ api }: ApiServer, name: string, source: object) {
  const common = { accessModes: ["ReadWriteOnce"], storageClassName: "fast" };
  const claimRef = { namespace, name, uid: "1" };
  await createObject(
    api,
    PersistentVolumes,
    { metadata: { name }, spec: { ...common, ...source, claimRef, capacity: { storage: "1Gi" } } },
    signal,
  );
  await patchObject(api, PersistentVolumes, { name, signal }, { status: { phase: "Bound" } });
  const ownerReferences = [{ apiVersion: "apps/v1", kind: "StatefulSet", name, uid: "2" }];
  const metadata = {
    namespace,
    name,
    ownerReferences,
    labels: { app: name },
    annotations: { "pv.kubernetes.io/bind-completed": "yes" },
  };
  await createObject(
    api,
    PersistentVolumeClaims,
    { metadata, spec: { ...common, volumeName: name, resources: { requests: { storage: "1Gi" } } } },
    signal,
  );
}

describe.skipIf(!canRunLab)("claims, from one real API server to the next", () => {
  let old: ApiServer;
  let next: ApiServer;
  let backup: object;
  const listNames = async () =>
    (await list(next.api, PersistentVolumeClaims, { signal })).map(({ metadata }) => metadata.name);
  const createPod = (name: string, labels = {}) => {
    const volumes = [{ name: "data", persistentVolumeClaim: { claimName: "photos" } }];
    return createObject(
      next.api,
      Pods,
      { metadata: { namespace, name, labels }, spec: { volumes, containers: [{ name, image: name }] } },
      signal,
    );
  };

  beforeAll(async () => {
    [old, next] = await Promise.all([openApiServer(), openApiServer()]);
    await createObject(
      old.api,
      Namespaces,
      { metadata: { name: namespace, labels: { team: "home" } } },
      signal,
    );
    await addClaim(old, "photos", { csi: { driver: "driver.longhorn.io", volumeHandle: "photos" } });
    await saveClaims(createRun(unreachable), old.api);
    // The store is older than these.
    for (const name of ["notes", "cache"]) await addClaim(old, name, { hostPath: { path: `/var/${name}` } });
    const definitions = (await readDefinitions(old.api, signal)).map(detachDefinition);
    backup = {
      definitions,
      taken: "2027-01-01T00:00:00Z",
      copies: definitions.map((one) => createCopy(nameSaved(one))),
    };
  }, 120_000);
  afterAll(() => Promise.all([old.close(), next.close()]), 30_000);

  it.each([store, memoryStore()])("asks on every run while the backups are unknown (%#)", async (own) => {
    for (const isEmpty of [true, false])
      await expect(
        recreateClaims(createRun(unreachable, { store: own }), next.api, isEmpty),
      ).rejects.toMatchObject({ code: "lifecycle/needs-yes" });
    expect(await listNames()).toEqual([]);
  });

  it("creates the backup's claims too, even if the empty cluster was saved for another wipe", async () => {
    const run = createRun(() => Promise.resolve(backup));
    await saveClaims(run, next.api, new Date("2027-02-01"));
    await recreateClaims(run, next.api, false);
    const claims = await list(next.api, PersistentVolumeClaims, { signal });
    expect(
      claims.map(({ metadata, spec }) => [
        metadata.labels,
        metadata.annotations,
        metadata.ownerReferences,
        spec.volumeName,
      ]),
    ).toEqual([
      [{ app: "notes" }, {}, [], "notes"],
      [{ app: "photos" }, {}, [], undefined],
    ]);
    expect((await get(next.api, Namespaces, { name: namespace, signal })).metadata.labels).toMatchObject({
      team: "home",
    });
  });

  it("refuses the application's pods and the claim's deletion until the hold is released", async () => {
    await createObject(next.api, ServiceAccounts, { metadata: { namespace, name: "default" } }, signal);
    await expect(createPod("gallery")).rejects.toThrow("run: castle up");
    await expect(deleteClaim(next.api, { namespace, name: "photos" }, signal)).rejects.toThrow(
      "run: castle up",
    );
    expect(await createPod("mount", { [TEMPORARY_LABEL]: "restore" })).toBe(true);
    await releaseHolds(next.api, await listRecoveries(next.api, signal), signal);
    expect(await createPod("gallery")).toBe(true);
  });

  it("does not bring back a deleted claim for an outdated store", async () => {
    await deleteClaim(next.api, { namespace, name: "notes" }, signal);
    const run = createRun(() => Promise.resolve(backup), { store: memoryStore() });
    await saveClaims(run, old.api);
    await recreateClaims(run, next.api, false);
    expect(await listNames()).toEqual(["photos"]);
  });

  it("allows one backup at a time", async () => {
    const backUp = () => withBackupLease(next.api, signal, () => Promise.resolve("done"));
    await expect(withBackupLease(next.api, signal, backUp)).rejects.toMatchObject({ code: "backup/locked" });
    expect(await backUp()).toBe("done");
  }, 60_000);
});

describe.skipIf(!canRunLab)("an outdated checkout, or a node that is away", () => {
  let server: ApiServer;
  const key = { namespace, name: "notes" };
  const matchExpressions = [{ key: "kubernetes.io/hostname", operator: "In", values: ["attic"] }];
  const folder = {
    hostPath: { path: "/var/notes" },
    nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
  };
  const nodes = [{ name: "attic" }, { name: "cellar" }];
  const backup = {
    copies: [createCopy("family/notes")],
    taken: "2027-01-01T00:00:00Z",
    location: "/backups/first",
  };
  const openCopies = () => Promise.resolve(backup);

  async function recover(overrides: object) {
    const { api } = server;
    await placeRecoveries(
      api,
      (await readDefinitions(api, signal)).map((saved) => ({ saved })),
      signal,
    );
    const [planHolds, findCopy] = [() => Promise.resolve(), () => Promise.resolve(undefined)];
    const recovery = { planHolds, findCopy, results: [], checked: new Set(), failures: [] };
    await recoverClaims(
      createRun(openCopies, { timeout: 1, recovery, ...overrides }),
      api,
      Promise.resolve(),
    );
    return listRecoveries(api, signal);
  }

  beforeEach(async () => {
    server = await openApiServer();
    await createObject(server.api, Namespaces, { metadata: { name: namespace } }, signal);
    await addClaim(server, "notes", folder);
  }, 120_000);
  afterEach(() => server.close(), 30_000);

  it("creates the backup's claims in a new cluster without having a selection", async () => {
    const { api } = server;
    const definitions = (await readDefinitions(api, signal)).map(detachDefinition);
    await deleteClaim(api, key, signal);
    const run = createRun(() => Promise.resolve({ ...backup, definitions }), {
      castle: { nodes },
      store: memoryStore(),
    });
    await recreateClaims(run, api, true);
    expect(await listRecoveries(api, signal)).toMatchObject([{ claim: key }]);
  });

  it("saves the claims that it does not select, for the copies in earlier backups", async () => {
    const repository = { storage: createFolderStorage("unused"), castle: "home", key: new Secret("") };
    const run = {
      api: server.api,
      report: () => undefined,
      signal,
      repository,
      selection: { include: ["shop/*"] },
    };
    expect((await surveyBackup(run, Buffer.of())).saved?.definitions.map(nameSaved)).toEqual([
      "family/notes",
    ]);
  });

  it("gives up an excluded claim in up, but not in a restore, whose plan has promised its data", async () => {
    const excluding = { nodes, backup: { volumes: { exclude: ["family/notes"] } } };
    expect(await recover({ castle: excluding, isRestore: true })).toHaveLength(1);
    expect(await recover({ castle: excluding })).toEqual([]);
  });

  it("keeps the volume of a configured node that has not registered", async () => {
    expect(await recover({ castle: { nodes, backup: {} } })).toHaveLength(1);
    expect((await get(server.api, PersistentVolumeClaims, { ...key, signal })).spec.volumeName).toBe("notes");
  });

  it("names the backup in a replaced node's holds, for a checkout that knows of none", async () => {
    const planned = { backup: backup.location, snapshot: "1f" };
    const effects = [
      { kind: "delete-machine", node: "attic" },
      { kind: "restore-volume", claim: "family/notes", taken: backup.taken, ...planned },
    ] as const;
    await holdClaims(createRun(unreachable, { castle: { nodes } }), server.api, effects, { drains: true });
    expect(await listRecoveries(server.api, signal)).toMatchObject([{ recovery: planned }]);
  });

  it("does not take a hold whose record is unreadable for one that can be released", async () => {
    const { api } = server;
    const definitions = await readDefinitions(api, signal);
    await placeRecoveries(
      api,
      definitions.map((saved) => ({ saved, overwrites: true })),
      signal,
    );
    const name = `castle-recovery-${sha256("family/notes").slice(0, 16)}`;
    await api.call({
      method: "PATCH",
      contentType: "application/merge-patch+json",
      path: `/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies/${name}`,
      body: { metadata: { annotations: { "castle.dev/recovery": "{" } } },
      signal,
    });
    expect((await listRecoveries(api, signal)).map(({ recovery }) => recovery)).toEqual([
      { saved: definitions[0] },
    ]);
  });
});
