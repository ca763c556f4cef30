import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { encodeKeys } from "../../../test/fixtures/simulation/world/snapshot.ts";
import { type HeldVolume, savedClaimShape } from "../../formats/backup/contents.ts";
import { createSnapshotApi } from "../../clients/etcd/objects.ts";
import { encodeField as field, readStoredObject } from "../../clients/etcd/protobuf.ts";
import type { Api } from "../../clients/kubernetes/model/read.ts";
import { parseHistory } from "../../cluster/backup/take/read-etcd.ts";
import { listAllVolumes } from "../../cluster/volumes/foreign.ts";
import { bindNewClaims, listUntestable } from "./twin-volumes-claims.ts";
import { redirectVolumes } from "./twin-volumes-snapshot.ts";
import { assertVolumesFit, planVolumes } from "./twin-volumes.ts";

const GIB = 1024 ** 3;
const { signal } = new AbortController();
const KEY = "/registry/persistentvolumes/";
const CSI = field(22, field(1, "driver.longhorn.io"));
const NFS = field(5, field(1, "nas.lan"));
const readKeys = (snapshot: Buffer) => parseHistory(snapshot, "test").keysAt();

/** Bound to shop/NAME on the node elm, with a mount option. */
function encodeVolume(name: string, source = CSI, managedBytes = 300) {
  const affinity = field(9, field(1, field(1, field(1, field(1, "node"), field(2, "In"), field(3, "elm")))));
  const object = [
    field(1, field(1, name), field(17, Buffer.alloc(managedBytes))),
    field(
      2,
      field(2, source),
      field(4, field(2, "shop"), field(3, name)),
      field(6, "fast"),
      field(7, "hard"),
      affinity,
    ),
    field(3, field(1, "Bound")),
  ];
  return { key: KEY + name, revision: 1, value: Buffer.concat([Buffer.from("k8s\0"), field(2, ...object)]) };
}

function hold(name: string, more: Partial<HeldVolume> = {}): HeldVolume {
  return {
    claim: `shop/${name}`,
    node: "elm",
    disk: "",
    snapshot: name,
    bytes: GIB,
    files: 0,
    hook: false,
    ...more,
  };
}

describe("redirectVolumes", () => {
  const path = "/var/mnt/twin/shop/a";
  it.each([
    { source: CSI, bytes: 300, keeps: true, expected: { local: { path } }, operator: "In" },
    { source: CSI, bytes: 301, keeps: true, expected: { local: { path } }, operator: "In" },
    { source: NFS, bytes: 300, keeps: false, expected: { hostPath: { path } }, operator: "Exists" },
  ])("leaves only a folder of the twin: %#", async ({ source, bytes, keeps, expected, operator }) => {
    const snapshot = encodeKeys([encodeVolume("a", source, bytes), encodeVolume("b")]);
    const keys = readKeys(redirectVolumes(snapshot, [{ name: "a", claim: "shop/a" }], keeps));
    const [volume] = await listAllVolumes(createSnapshotApi(keys), signal);
    expect(volume?.object.spec).toEqual({
      ...expected,
      storageClassName: "fast",
      claimRef: { namespace: "shop", name: "a" },
      nodeAffinity: {
        required: {
          nodeSelectorTerms: [{ matchFields: [], matchExpressions: [expect.objectContaining({ operator })] }],
        },
      },
    });
    expect(
      readStoredObject(keys.get(`${KEY}a`)?.value ?? Buffer.of())
        ?.message(2)
        .list(7),
    ).toEqual([]);
    expect(keys.get(`${KEY}b`)?.value).toEqual(encodeVolume("b").value);
  });
});

describe("planVolumes", () => {
  const names = ["pg-1", "pg-2", "pg-2-wal", "files", "media", "broken", "late", "scratch"];
  const keys = readKeys(encodeKeys(names.map((name) => encodeVolume(name))));
  const database = hold("pg-1", {
    covers: ["shop/pg-2", "shop/pg-2-wal"],
    source: { storageClass: "fast", method: "base-backup" },
  });
  const definitions = [
    { name: "pg-2-wal", labels: { "cnpg.io/pvcRole": "PG_WAL" } },
    { name: "scratch", ownerReferences: [{ kind: "Pod" }] },
  ].map((one) =>
    savedClaimShape.parse({ namespace: {}, claim: { metadata: { ...one, namespace: "shop" }, spec: {} } }),
  );
  const manifest = {
    claims: { cluster: "", definitions },
    volumes: {
      held: [database, hold("files", { bytes: 5 * GIB })],
      missing: [{ claim: "shop/broken", node: "", reason: "" }],
      foreign: [{ claim: "shop/media", storageClass: "fast", excluded: true }],
      disks: [],
    },
  };

  it("selects a whole database, and says why each other claim has no data", async () => {
    const volumes = await planVolumes(keys, manifest, ["shop/pg-2"], signal);
    expect(volumes.map(({ copy, reason }) => reason ?? copy?.snapshot ?? "empty")).toEqual([
      "pg-1",
      "pg-1",
      "empty",
      "it was not selected",
      "it is excluded from backups",
      "its backup failed",
      "it is not in the backup",
      "empty",
    ]);
  });

  it("names every claim of a backup without volumes", async () => {
    const volumes = await planVolumes(keys, {}, ["*/*"], signal);
    expect(volumes.map(({ reason }) => reason)).toEqual(names.map(() => "it is not in the backup"));
  });

  it("restores nothing if the volumes are encrypted", async () => {
    const encrypted = readKeys(encodeKeys([{ ...encodeVolume("files"), value: Buffer.from("k8s:enc:") }]));
    const lacking = { bytes: 0, reason: expect.stringContaining("encrypted") };
    expect(await planVolumes(encrypted, manifest, ["*/*"], signal)).toMatchObject([lacking, lacking]);
  });

  it("needs room for each instance and for the archive", async () => {
    const volumes = await planVolumes(keys, manifest, ["class:fast"], signal);
    const check = (free: number) => () =>
      assertVolumesFit(volumes, { nodes: 1, imageBytes: GIB / 4, folder: "/labs", free, hint: "" });
    expect(check(12 * GIB)).not.toThrow();
    expect(check(10 * GIB)).toThrow(/about 12.* in \/labs, but only 10.*the largest: shop\/files/);
  });
});

async function openStorage(lists: Readonly<Record<string, readonly object[]>>) {
  const folder = await mkdtemp(join(tmpdir(), "castle-twin-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const writes: unknown[] = [];
  const api: Api = {
    call: async ({ path, method = "GET", body }) => {
      if (method !== "GET") writes.push({ method, body });
      return { status: 200, warnings: [], body: { items: lists[/(\w+)(?:\?|$)/.exec(path)?.[1] ?? ""] } };
    },
  };
  const volumes = [{ name: "old", claim: "shop/old", bytes: 0, reason: "of a test" }];
  return { api, folder, volumes, writes, signal, taken: new Date().toISOString() };
}

function buildClaim(name: string, spec: object) {
  return {
    metadata: { namespace: "shop", name, uid: "7" },
    spec: { storageClassName: "fast", resources: { requests: {} }, ...spec },
  };
}

const OLD = {
  metadata: { name: "old" },
  spec: {
    storageClassName: "castle",
    claimRef: { namespace: "shop", name: "old" },
    local: { path: "/var/mnt/twin/shop/old" },
  },
};

it.each([
  { name: "new", spec: {}, methods: ["POST"], folders: 1 },
  { name: "new", spec: { dataSourceRef: { kind: "ReplicationDestination" } }, methods: ["POST"], folders: 1 },
  { name: "old", spec: { dataSourceRef: { kind: "ReplicationDestination" } }, methods: ["POST"], folders: 0 },
  { name: "new", spec: { dataSourceRef: { kind: "VolumeSnapshot" } }, methods: ["POST"], folders: 0 },
  { name: "old", spec: { storageClassName: "castle" }, methods: ["PATCH"], folders: 0 },
  {
    name: "new",
    spec: { storageClassName: "castle", accessModes: ["ReadWriteMany"] },
    methods: [],
    folders: 0,
  },
  { name: "new", spec: { storageClassName: "misspelled" }, methods: [], folders: 0 },
])("binds the claim $name with $spec as the cluster would", async ({ name, spec, methods, folders }) => {
  const storage = await openStorage({
    persistentvolumeclaims: [buildClaim(name, spec)],
    persistentvolumes: [OLD],
    storageclasses: [{ metadata: { name: "fast" } }, { metadata: { name: "castle" } }],
  });
  await bindNewClaims(storage);
  expect(storage.writes).toMatchObject(
    methods.map((method) => ({ method, body: { spec: { claimRef: { uid: "7" } } } })),
  );
  expect(await readdir(storage.folder)).toHaveLength(folders);
});

it("names the pods whose data the twin lacks", async () => {
  const claims = ["old", "share", "restored"];
  const volumes = [
    ...claims.map((name) => ({ name, persistentVolumeClaim: { claimName: name } })),
    { name: "films", nfs: {} },
    { name: "db", hostPath: { path: "/var/mnt/db" } },
    { name: "clock", hostPath: { path: "/etc/localtime" } },
  ];
  const storage = await openStorage({
    pods: volumes.map((volume) => ({
      metadata: { namespace: "shop", name: volume.name },
      spec: { volumes: [volume] },
    })),
    persistentvolumeclaims: claims.map((name) => buildClaim(name, { volumeName: name })),
    persistentvolumes: [
      OLD,
      { ...OLD, metadata: { name: "restored" } },
      { metadata: { name: "share" }, spec: { nfs: { server: "nas.lan" } } },
    ],
  });
  expect(Object.fromEntries(await listUntestable(storage))).toEqual({
    "Pod shop/old": "the twin has no data for shop/old, because of a test",
    "Pod shop/share":
      "the twin has no data for shop/share, because its PersistentVolume share is outside the twin",
    "Pod shop/db": "the twin has no data for its hostPath /var/mnt/db",
    "Pod shop/films": "the twin cannot reach the server of its volume films",
  });
});
