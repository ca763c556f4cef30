import { describe, expect, it } from "vitest";
import {
  buildLonghorn,
  buildReplica,
  DISK,
  NODES,
  onDisk,
  storageCastles,
} from "../../../../test/fixtures/restored-storage.ts";

const check = storageCastles();
const [A, B, C] = NODES;
const FAILED = { spec: { healthyAt: "", failedAt: expect.stringMatching(/^2/) } };
const REPLICA = "longhorn.io/replicas/r";
const backup = buildLonghorn([A, B]);
const intact = { [A]: onDisk(A, { "v-00000000": {} }), [B]: onDisk(B, { "v-00000001": {} }) };

describe("Longhorn", () => {
  it("objects that match their disks stay as they are", async () => {
    expect(await check({ backup, files: intact })).toMatchObject({
      edited: {},
      values: new Map(),
      notes: [],
    });
  });

  it.each([
    ["is gone", {}],
    ["has missed writes", { "v-00000001": { modified: 990 } }],
    ["is being rebuilt", { "v-00000001": { Rebuilding: true } }],
    ["was created again, empty", { "v-00000001": { modified: 2000, Parent: "" } }],
  ])("a replica whose folder %s is marked as failed", async (_, folders) => {
    const { edited, notes } = await check({ backup, files: { ...intact, [B]: onDisk(B, folders) } });
    expect(edited[`${REPLICA}0`]).toBeUndefined();
    expect(edited[`${REPLICA}1`]).toMatchObject(FAILED);
    expect(edited["longhorn.io/engines/e"].status.replicaModeMap).toBeNull();
    expect(notes[0]).toContain(`home/photos on ${B}`);
  });

  it("open replicas are salvaged, because the restart separates them", async () => {
    const { edited } = await check({
      backup,
      files: { ...intact, [B]: onDisk(B, { "v-00000001": { Dirty: true } }) },
    });
    expect(edited).toEqual({
      "longhorn.io/engines/e": expect.objectContaining({ spec: { volumeName: "v", salvageRequested: true } }),
    });
  });

  it("a volume that has moved to a new node, and grown, starts from there", async () => {
    const moved = { "v-abcdefgh": { modified: 2000, Size: 2 ** 31 + 2 ** 24, Encrypted: true } };
    const { edited, isEmpty } = await check({ backup, files: { ...intact, [C]: onDisk(C, moved) } });
    expect(edited[`${REPLICA}0`]).toMatchObject({
      metadata: { labels: { longhornnode: C, longhorndiskuuid: `uuid-${C}` } },
      spec: { nodeID: C, dataDirectoryName: "v-abcdefgh", failedAt: "", volumeSize: "2147483648" },
    });
    expect(edited[`${REPLICA}1`]).toMatchObject(FAILED);
    expect(edited["longhorn.io/volumes/v"].spec.size).toBe("2147483648");
    expect(isEmpty.get("home/photos")).toBe(false);
  });

  it("the replica on a node that is about to be wiped does not count", async () => {
    const { edited } = await check({ backup, files: intact, wiped: [A] });
    expect(edited[`${REPLICA}0`]).toMatchObject(FAILED);
    expect(edited[`longhorn.io/nodes/${A}`].status.diskStatus.disk.diskUUID).toBe("");
  });

  it("without any folder, the volume is created again, and its claim is named", async () => {
    const { edited, isEmpty, refusals } = await check({ backup, states: { [A]: "empty", [B]: "empty" } });
    expect(edited[`${REPLICA}0`].spec).toMatchObject({ nodeID: "", healthyAt: "", failedAt: "" });
    expect([isEmpty.get("home/photos"), refusals]).toEqual([true, []]);
  });

  const mounted = buildLonghorn([A, B], "/var/mnt/fast");
  const onMount = { [A]: onDisk(A, { "v-00000000": {} }, "/var/mnt/fast") };
  it.each([
    ["does not respond", { backup, files: intact, states: { [B]: "unreachable" } }],
    [
      "input/output error",
      {
        backup,
        files: { ...intact, [B]: { ...intact[B], [`${DISK}/replicas/x`]: new Error("input/output error") } },
      },
    ],
    [
      "/var/mnt/fast is not mounted",
      { backup: mounted, files: { ...onMount, [B]: onDisk("bare", {}, "/var/mnt/fast") } },
    ],
    ["only after the restore", { backup: mounted, files: onMount, states: { [B]: "empty" } }],
  ] as const)("an unread disk is refused, or else not used: %s", async (problem, setup) => {
    const { refusals } = await check(setup);
    expect(refusals).toMatchObject([{ code: "backup/data-loss", message: expect.stringContaining(problem) }]);
    const accepted = await check({ ...setup, acceptDataLoss: true });
    expect(accepted).toMatchObject({
      refusals: [],
      effects: [{ kind: "lose-volume-copy", claim: "home/photos" }],
    });
    expect(accepted.edited[`${REPLICA}1`]).toMatchObject(FAILED);
    expect(accepted.edited[`longhorn.io/nodes/${B}`]).toBeUndefined();
  });

  it("a volume whose data may be on an unread disk stays faulted", async () => {
    const { edited, notes, isEmpty } = await check({
      backup,
      states: { [B]: "unreachable" },
      acceptDataLoss: true,
    });
    expect([edited[`${REPLICA}0`], edited[`${REPLICA}1`]]).toMatchObject([FAILED, FAILED]);
    expect(notes).toContainEqual(expect.stringContaining("home/photos stays faulted"));
    expect(isEmpty.get("home/photos")).toBe(false);
  });

  it("a node that is off is compared once it runs", async () => {
    expect(await check({ backup, states: { [B]: "off" } })).toMatchObject({
      refusals: [],
      notes: [expect.stringContaining(`once it has started ${B}`)],
    });
  });

  it.each([
    ["orphan-resource-auto-deletion", "instance;replica-data", 1],
    ["orphan-auto-deletion", "true", 1],
    ["orphan-resource-auto-deletion", "instance", 0],
  ])("a newer volume is named, and with %s: %s, has %i refusals", async (name, value, count) => {
    const { refusals, notes } = await check({
      backup: { ...backup, [`longhorn.io/settings/${name}`]: { metadata: { name }, value } },
      live: backup,
      files: { ...intact, [C]: onDisk(C, { "new-12345678": {} }) },
    });
    expect(refusals).toHaveLength(count);
    expect([...refusals.map(({ message }) => message), ...notes]).toEqual([
      expect.stringContaining(`new-12345678 on ${C}`),
    ]);
  });

  it.each([
    ["read", Buffer.from("k8s:enc:secretbox:v1:key:…")],
    ["edit", { ...buildReplica(B, 1), metadata: { name: "r1" } }],
  ])("objects that castle cannot %s are refused", async (verb, replica) => {
    const { refusals } = await check({
      backup: { ...backup, [`${REPLICA}1`]: replica },
      files: { [A]: intact[A] },
    });
    expect(refusals).toMatchObject([{ message: expect.stringContaining(`cannot ${verb} Longhorn's`) }]);
  });

  it("an object that an earlier restore has shortened can grow again", async () => {
    const status = { conditions: [{ type: "Scheduled", status: "True" }] };
    const volume = { metadata: { name: "v" }, spec: { size: "1" }, status };
    const { edited } = await check({ backup: { ...backup, "longhorn.io/volumes/v": volume }, files: intact });
    expect(edited["longhorn.io/volumes/v"].spec.size).toBe(String(2 ** 30));
  });

  it.each([
    ["", { restoreRequired: true }],
    ["vol://source", { cloneStatus: { state: "initiated" } }],
    ["vol://source", {}],
    ["snap://source/1", { cloneStatus: { state: "failed" } }],
  ])("a volume that was being filled must still be: %s %j", async (dataSource, status) => {
    const volume = {
      metadata: { name: "v" },
      spec: { size: String(2 ** 30), dataSource },
      status,
    };
    const standby = { ...backup, "longhorn.io/volumes/v": volume };
    const checks = await Promise.all(
      [standby, backup, undefined].map((live) => check({ backup: standby, live, files: intact })),
    );
    expect(checks.map(({ refusals }) => refusals.length)).toEqual([0, 1, 1]);
  });

  it("the v2 data engine needs current objects with the same replicas", async () => {
    const v2 = {
      ...backup,
      "longhorn.io/volumes/v": { metadata: { name: "v" }, spec: { size: "1", dataEngine: "v2" } },
    };
    const replaced = { ...v2, [`${REPLICA}1`]: buildReplica(C, 2) };
    const checks = await Promise.all([v2, replaced, undefined].map((live) => check({ backup: v2, live })));
    expect(checks.map(({ refusals }) => refusals.length)).toEqual([0, 1, 1]);
    expect(checks[0]?.edited[`${REPLICA}0`]).toBeUndefined();
  });
});

function buildCeph(ids: string, spec: object = {}, metadata: object = {}) {
  const pods = ids.split("").map((id, index) => [
    `pods/ceph/mon-${id}`,
    {
      metadata: { namespace: "ceph", labels: { app: "rook-ceph-mon", ceph_daemon_id: id } },
      spec: { nodeName: NODES[index] },
    },
  ]);
  const cluster = {
    metadata: { namespace: "ceph", name: "ceph", uid: "1", ...metadata },
    spec: { dataDirHostPath: "/var/lib/rook", ...spec },
  };
  return { "ceph.rook.io/cephclusters/ceph/ceph": cluster, ...Object.fromEntries(pods) };
}

const toFiles = (own: string) => own.split("").map((id) => [`/var/lib/rook/mon-${id}/data`, ""]);

/** @param ids for each node, one letter for each folder */
function withMonitors(...ids: string[]) {
  return Object.fromEntries(ids.map((own, index) => [NODES[index], Object.fromEntries(toFiles(own))]));
}

describe("Rook", () => {
  it.each([
    ["no failover", ["a", "b", "c"], undefined, 0],
    ["one failover", ["a", "b", "cd"], undefined, 0],
    ["one failover that took two attempts", ["a", "bd", "cd"], undefined, 0],
    ["two failovers", ["a", "be", "cd"], undefined, 1],
    ["two wiped nodes", ["a", "", ""], "abc", 1],
    ["a failover that may have replaced another one than the wiped one", ["a", "b", "d"], undefined, 1],
    ["the same, which the current objects rule out", ["a", "b", "d"], "abd", 0],
  ])("the backup's monitors need a quorum: %s", async (_, folders, current, count) => {
    const { refusals } = await check({
      backup: buildCeph("abc"),
      live: current && buildCeph(current),
      files: withMonitors(...folders),
    });
    expect(refusals.map(({ hint }) => hint)).toEqual(
      Array(count).fill(expect.stringContaining("Restoring Mon Quorum")),
    );
  });

  const zones = [{ name: "a", volumeClaimTemplate: {} }];
  it.each([{ volumeClaimTemplate: {} }, { zones }, { stretchCluster: { zones } }])(
    "monitors on claims are compared with the current objects: %j",
    async (mon) => {
      const ceph = buildCeph("abc", { mon });
      const checks = await Promise.all([ceph, undefined].map((live) => check({ backup: ceph, live })));
      expect(checks.map(({ refusals }) => refusals.length)).toEqual([0, 1]);
    },
  );

  it.each([
    [{ confirmation: "yes-really-destroy-data" }, { deletionTimestamp: "2027-01-01T00:00:00Z" }, 1],
    [{ confirmation: "yes-really-destroy-data" }, {}, 0],
    [{ wipeDevicesFromOtherClusters: true }, { uid: "former" }, 1],
    [{ wipeDevicesFromOtherClusters: true }, {}, 0],
  ])("the cleanup policy %j with %j has %i refusals", async (cleanupPolicy, metadata, count) => {
    const setup = {
      backup: buildCeph("a", { cleanupPolicy }, metadata),
      live: buildCeph("a"),
      files: withMonitors("a"),
    };
    const { refusals, effects } = await check(setup);
    expect(refusals).toHaveLength(count);
    expect(effects).toEqual(Array.from({ length: count }, () => ({ kind: "lose-unknown-volumes" })));
  });
});

describe("Mayastor", () => {
  const installed = { "csidrivers/io.openebs.csi-mayastor": {} };
  const spec = {
    csi: { driver: "io.openebs.csi-mayastor", volumeHandle: "1" },
    claimRef: { namespace: "home", name: "mail" },
  };
  const withVolume = { ...installed, "persistentvolumes/pvc-1": { metadata: { name: "pvc-1" }, spec } };

  it("a newer volume would be deleted", async () => {
    expect(await check({ backup: installed, live: withVolume })).toMatchObject({
      refusals: [{ message: expect.stringContaining("home/mail") }],
      effects: [{ kind: "lose-volume", claim: "home/mail", volume: "pvc-1" }],
    });
  });

  it("only the current objects can rule that out", async () => {
    const checks = await Promise.all(
      [withVolume, undefined].map((live) => check({ backup: withVolume, live })),
    );
    expect(checks.map(({ refusals }) => refusals.length)).toEqual([0, 1]);
  });

  it("without them, the plan has a loss of unknown volumes", async () => {
    expect(await check({ backup: installed, acceptDataLoss: true })).toMatchObject({
      refusals: [],
      effects: [{ kind: "lose-unknown-volumes" }],
    });
  });
});
