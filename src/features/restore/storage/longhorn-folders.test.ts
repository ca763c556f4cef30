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
const [R0, R1, ENGINE] = [
  "longhorn.io/replicas/r0",
  "longhorn.io/replicas/r1",
  "longhorn.io/engines/e",
] as const;
const NOWHERE = { nodeID: "", diskID: "", diskPath: "", dataDirectoryName: "", healthyAt: "" };
const backup = buildLonghorn([A, B]);
const onA = (folder = {}) => ({ [A]: onDisk(A, { "v-00000000": folder }) });
const onB = (folder = {}) => ({ [B]: onDisk(B, { "v-00000001": folder }) });
const onC = (folder = {}, path = DISK) => ({ [C]: onDisk(C, { "v-abcdefgh": folder }, path) });
const orphan = { "longhorn.io/orphans/o": { spec: { nodeID: C, parameters: { DataName: "v-abcdefgh" } } } };
const deletion = {
  "longhorn.io/settings/s": { metadata: { name: "orphan-resource-auto-deletion" }, value: "replica-data" },
};

function withSecondReplica(spec: object) {
  const replica = buildReplica(B, 1);
  return { ...backup, [R1]: { ...replica, spec: { ...replica.spec, ...spec } } };
}

describe("a folder that is older than the backup", () => {
  it.each([
    ["no Replica names", backup, onC({ modified: 100 })],
    ["an Orphan names", { ...backup, ...orphan }, onC({ modified: 100 })],
    ["had failed", withSecondReplica({ failedAt: "1970-01-01T00:02:00Z" }), onB({ modified: 100 })],
  ])("is named, and not used, if it is one that %s", async (_, objects, files) => {
    const { edited, isEmpty, notes } = await check({ backup: objects, live: objects, files });
    expect([edited[R0].spec, edited[R1].spec]).toMatchObject([NOWHERE, NOWHERE]);
    expect(isEmpty.get("home/photos")).toBe(true);
    expect(notes).toEqual([expect.stringMatching(/outdated at the backup.*replicas\/v-/)]);
    expect((await check({ backup: { ...objects, ...deletion }, files })).refusals).toHaveLength(1);
  });

  it("does not beat a healthy one without a snapshot", async () => {
    const files = { ...onA({ Parent: "" }), ...onB({ Parent: "" }), ...onC({ modified: 100 }) };
    expect(await check({ backup, files })).toMatchObject({ values: new Map(), refusals: [] });
  });

  it("is used if its rebuild has finished since", async () => {
    const { edited } = await check({
      backup: withSecondReplica({ healthyAt: "" }),
      files: onB({ modified: 890 }),
    });
    expect(edited[R1].spec).toMatchObject({ nodeID: B, healthyAt: expect.stringMatching(/./), failedAt: "" });
  });
});

describe("a folder that may have the last writes", () => {
  const withoutMeta = {
    [B]: { ...onB({ modified: 2000 })[B], [`${DISK}/replicas/v-00000001/volume.meta`]: "" },
  };

  it.each([
    ["has an empty volume.meta", withoutMeta],
    ["is marked as being rebuilt", onB({ modified: 2000, Rebuilding: true })],
  ])("is refused, or else left as an orphan, if it %s", async (_, doubtful) => {
    const files = { ...onA(), ...doubtful };
    expect((await check({ backup, files })).refusals).toMatchObject([
      { message: expect.stringContaining(`v-00000001 on ${B}`) },
    ]);
    expect((await check({ backup, files, acceptDataLoss: true })).edited[R1].spec).toMatchObject(NOWHERE);
  });

  it("is refused, and never used, if an Orphan names it", async () => {
    const { refusals, edited } = await check({
      backup: { ...backup, ...orphan },
      files: onC({ modified: 2000 }),
    });
    expect(refusals).toHaveLength(1);
    expect([edited[R0].spec.nodeID, edited[R1].spec.nodeID]).toEqual([A, B]);
  });

  it("is left as an orphan if its disk is unread", async () => {
    const { edited } = await check({
      backup,
      files: onA(),
      states: { [B]: "unreachable" },
      acceptDataLoss: true,
    });
    expect(edited[R1].spec).toMatchObject(NOWHERE);
  });

  it("is protected by lastHealthyAt while its volume is faulted", async () => {
    const { edited } = await check({ backup, states: { [B]: "unreachable" }, acceptDataLoss: true });
    expect(edited[R1].spec).toMatchObject({ nodeID: B, lastHealthyAt: expect.stringMatching(/^2/) });
  });

  it.each([{ Size: "damaged" }, { Rebuilding: true }])(
    "is left to Longhorn if it is the only replica: %j",
    async (meta) => {
      expect(await check({ backup: buildLonghorn([A]), files: onA(meta) })).toMatchObject({
        values: new Map(),
        refusals: [],
      });
    },
  );

  it("is not named by a failed Replica too", async () => {
    const twin = withSecondReplica({ nodeID: A, dataDirectoryName: "v-00000000", healthyAt: "" });
    expect((await check({ backup: twin, files: onA() })).edited[R1].spec).toMatchObject(NOWHERE);
  });
});

describe("while pods write", () => {
  it.each([
    ["was read earlier", [970, 1001]],
    ["was read much earlier than the others", [970, 1100]],
    ["is on a node whose clock is behind", [970, 972]],
  ])("a folder is current that %s", async (_, modified) => {
    const { edited } = await check({
      backup,
      files: { ...onA({ modified, Dirty: true }), ...onB({ Dirty: true }) },
    });
    expect(Object.keys(edited)).toEqual([ENGINE]);
  });

  it("closed replicas with different last writes are salvaged", async () => {
    const { edited } = await check({ backup, files: { ...onA({ modified: 997 }), ...onB() } });
    expect(edited[ENGINE].spec.salvageRequested).toBe(true);
  });
});

describe("a disk that the backup lacks", () => {
  it.each([
    ["/var/mnt/new", undefined],
    ["/var/lib/added", buildLonghorn([C], "/var/lib/added")],
  ])("is found at %s, and has to be added", async (path, live) => {
    const { edited, notes } = await check({
      backup,
      live,
      files: { ...onB(), ...onC({ modified: 2000 }, path) },
    });
    expect(edited[R0].spec).toMatchObject({ nodeID: C, diskPath: path });
    expect(edited[R1].spec).toMatchObject(NOWHERE);
    expect(notes).toContainEqual(expect.stringContaining(`add the disk ${path} to Longhorn's node ${C}`));
  });

  it("is spelled as Longhorn will spell it on a new node", async () => {
    const { edited, notes } = await check({ backup, files: onC() });
    expect(edited[R0].spec.diskPath).toBe(`${DISK}/`);
    expect(notes).toEqual([expect.stringContaining("The volume starts from")]);
  });

  it("is not preferred to a known one with the same data", async () => {
    const files = { [B]: onDisk(B, { "v-12345678": {} }), ...onC({ modified: 1001 }, "/var/mnt/new") };
    expect((await check({ backup, files })).edited[R0].spec.nodeID).toBe(B);
  });

  it("is named if castle.yaml lacks its node", async () => {
    const { edited, notes } = await check({ backup: buildLonghorn([A, "attic"]), files: onA() });
    expect(edited[R1].spec).toMatchObject(NOWHERE);
    expect(notes).toContainEqual(expect.stringContaining("castle.yaml lacks Longhorn's nodes attic"));
  });
});
