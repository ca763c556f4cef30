import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { castle, fakeTerminal } from "../../../../test/fixtures/cli-context.ts";
import { memoryStore } from "../../../../test/fixtures/memory-store.ts";
import { parseProxmoxCastle } from "../../../../test/fixtures/proxmox-castle.ts";
import { StubApi } from "../../../../test/fixtures/stub-api.ts";
import { backupFileName, volumesFileName } from "../../../formats/backup/file-name.ts";
import { openBackupStorage } from "../open-storage.ts";
import { loadCastle } from "../../config/spec-file.ts";
import { describeEffects, hasEffect, listWipes, type Partition } from "../../infrastructure/effects.ts";
import { castleHome } from "../../infrastructure/home.ts";
import { known } from "../../../spec/known.ts";
import type { ChangePlan } from "../../plan/change-plan.ts";
import { findLosses } from "./losses.ts";
import { reviewPlan } from "../../change/review.ts";
import { recordVolumes } from "./volume-record.ts";

const UNKNOWN = "lose any volume on these disks that castle does not know of";

/** A cluster whose lab is not running, so that nothing responds. */
async function prepare(more = "") {
  const cwd = await mkdtemp(join(tmpdir(), "castle-losses-"));
  onTestFinished(() => rm(cwd, { recursive: true }));
  const nodes = "nodes: { controlPlanes: { count: 1 }, workers: { count: 1 } }";
  await writeFile(join(cwd, "castle.yaml"), `castle: home\nhypervisor: lab\n${nodes}\n${more}`);
  const context = await loadCastle(fakeTerminal({ cwd }).context, "castle.yaml");
  const wipe = async (name: string, ...partitions: Partition[]) => {
    const { effects, notes } = await findLosses(context, undefined, {
      effects: listWipes([{ name }], partitions),
    });
    return { lost: describeEffects(effects), notes: notes.join(" ") };
  };
  const backUp = async (classes: Record<string, string>, held: object[] = []) => {
    const name = backupFileName({ castle: "home", taken: context.now() });
    const foreign = Object.entries(classes).map(([claim, storageClass]) => ({ claim, storageClass }));
    const storage = openBackupStorage(context);
    await storage.write(name, Buffer.of());
    await storage.write(
      volumesFileName(name),
      Buffer.from(JSON.stringify({ held, missing: [], disks: [], foreign })),
    );
  };
  const review = () => reviewPlan(context, undefined, { effects: listWipes([{ name: "home-worker-1" }]) });
  return { cwd, context, wipe, backUp, review };
}

it("without an API, a record, or a backup, the volumes are unknown", async () => {
  const { wipe } = await prepare();
  expect(await wipe("home-cp-1", "EPHEMERAL")).toEqual({
    lost: [UNKNOWN],
    notes: expect.stringContaining("they are unknown"),
  });
  expect(await wipe("home-cp-1", "ETCD")).toEqual({ lost: [], notes: "" });
});

it("the record says where the volumes were, and a backup adds later ones", async () => {
  const { cwd, context, wipe, backUp } = await prepare();
  const matchExpressions = [{ key: "kubernetes.io/hostname", operator: "In", values: ["home-worker-1"] }];
  const nodeAffinity = { required: { nodeSelectorTerms: [{ matchExpressions }] } };
  const items = [
    { metadata: { name: "v" }, spec: { nodeAffinity, claimRef: { namespace: "home", name: "photos" } } },
  ];
  const stub = await StubApi.open(() => ({ body: { items } }));
  const store = memoryStore();
  await store.put({ kubeconfig: stub.kubeconfig });
  const api = () => Promise.resolve([{ host: "127.0.0.1", port: stub.port }] as const);
  const infrastructure = { ...parseProxmoxCastle("registry.lan/castle").infrastructure, api };
  const run = { ...context, store, infrastructure, home: await castleHome(cwd, "home") };
  await recordVolumes(run).finally(() => stub.close());
  // An API that is down does not empty the record.
  await recordVolumes(run);
  expect(await wipe("home-worker-1", "EPHEMERAL")).toEqual({
    lost: ["lose the persistent volumes v (home/photos)", UNKNOWN],
    notes: expect.stringContaining("the record of 2026-01-02"),
  });

  await backUp({ "home/photos": "", "home/mail": "" });
  expect(await wipe("home-cp-1", "EPHEMERAL")).toEqual({
    lost: ["lose the persistent volumes home/mail", UNKNOWN],
    notes: expect.stringMatching(/the backup of 2026-01-02.*unknown which nodes have the data of home\/mail/),
  });
  for (const command of ["reset", "rebuild"])
    expect((await castle({ cwd }, command)).stderr).toMatch(/v \(home\/photos\), home\/mail.*needs-yes/s);
});

it("promises nothing from a backup that lists a claim, but cannot be opened", async () => {
  const { wipe, backUp, review } = await prepare();
  const common = { node: "home-worker-1", disk: "", snapshot: "", bytes: 1, files: 1, hook: false };
  const source = { storageClass: "local-path", method: "base-backup" };
  await backUp({ "home/mail": "" }, [
    { ...common, claim: "home/db-1", covers: ["home/db-2"], source },
    { ...common, claim: "home/own" },
  ]);
  expect((await wipe("home-cp-1", "EPHEMERAL")).lost).toEqual([
    "lose the persistent volumes home/db-1, home/db-2, home/mail",
    UNKNOWN,
  ]);
  const { effects, notes } = await review();
  expect(hasEffect(effects, "restore-volume")).toBe(false);
  expect(notes.join(" ")).toContain("The data of home/db-1, home/db-2 does not return");
});

it("says that the backups of a lost claim are unknown if they cannot be listed", async () => {
  const { cwd, review } = await prepare("backup: { to: s3://backups/home }");
  const volumes = [{ claim: "home/photos", place: "nodes" }];
  await writeFile((await castleHome(cwd, "home")).volumes, JSON.stringify({ at: "", volumes }));
  expect((await review()).notes).toContainEqual(
    expect.stringMatching(/^It is unknown whether a backup has the data of home\/photos: .*AWS_/),
  );
});

it("names the volumes that a restore leaves without their claims", async () => {
  const { cwd, context } = await prepare();
  const [photos, mail] = ["photos", "mail"].map((name) => ({
    claim: `home/${name}`,
    volume: name,
    place: "nodes" as const,
    path: `/var/${name}`,
    copies: [["home-worker-1"]],
  }));
  const record = JSON.stringify({ at: "2026-01-02T00:00:00Z", volumes: [photos, mail] });
  await writeFile((await castleHome(cwd, "home")).volumes, record);
  const restore = (at: string) =>
    findLosses(context, undefined, {
      effects: [{ kind: "restore-etcd" }],
      backupVolumes: { source: "backup", at, volumes: [known(photos)] },
    });
  expect(await restore("2026-01-01T00:00:00Z")).toMatchObject({
    effects: [{ kind: "orphan-volume", claim: "home/mail" }],
    notes: [
      expect.stringContaining("in /var/mail on home-worker-1"),
      expect.stringContaining("newer volumes"),
    ],
  });
  // It was deleted before this backup.
  expect((await restore("2026-01-03T00:00:00Z")).effects).toEqual([]);
});

it("a record that is older than the backup only knows which class is external", async () => {
  const { cwd, wipe, backUp } = await prepare();
  const volumes = [
    { claim: "home/photos", storageClass: "nfs", place: "external" },
    { claim: "home/films", storageClass: "nfs", place: "external" },
    {
      claim: "home/mail",
      volume: "v",
      storageClass: "longhorn",
      place: "nodes",
      copies: [["home-worker-1"]],
    },
  ].map((volume) => ({ ...volume, isProvisioned: true }));
  const record = JSON.stringify({ at: "2025-12-24T00:00:00Z", volumes });
  await writeFile((await castleHome(cwd, "home")).volumes, record);
  await backUp({ "home/photos": "longhorn", "home/films": "nfs", "home/mail": "longhorn" });
  expect((await wipe("home-cp-1", "EPHEMERAL")).lost).toEqual([
    "lose the persistent volumes home/photos, v (home/mail)",
    UNKNOWN,
  ]);
});

it.each(["", "manual"])(
  "an older record does not show that a static volume of class %j is still external",
  async (storageClass) => {
    const { cwd, wipe, backUp } = await prepare();
    const volumes = [{ claim: "home/photos", storageClass, place: "external" }];
    const record = JSON.stringify({ at: "2025-12-24T00:00:00Z", volumes });
    await writeFile((await castleHome(cwd, "home")).volumes, record);
    await backUp({ "home/photos": storageClass });
    expect((await wipe("home-cp-1", "EPHEMERAL")).lost).toContain("lose the persistent volumes home/photos");
  },
);

it("a machine that had no Node may have a volume of a zone", async () => {
  const { cwd, wipe } = await prepare();
  const volumes = [
    { claim: "home/photos", place: "nodes", copies: [["home-cp-1"]], comparedNodes: ["home-cp-1"] },
  ];
  await writeFile((await castleHome(cwd, "home")).volumes, JSON.stringify({ at: "", volumes }));
  expect(await wipe("home-worker-1", "EPHEMERAL")).toEqual({
    lost: ["lose the persistent volumes home/photos", UNKNOWN],
    notes: expect.stringContaining("unknown which nodes have the data of home/photos"),
  });
});

it("says which nodes could not be asked for volumes with lockToState", async () => {
  const { wipe } = await prepare();
  expect((await wipe("home-cp-1", "STATE")).notes).toMatch(/home-cp-1.*lockToState.*castle\.yaml/);
});

it("a user volume is lost with STATE if all of its keys are locked to it", async () => {
  const { wipe } = await prepare(`talos:
  patches:
    - { apiVersion: v1alpha1, kind: UserVolumeConfig, name: locked, encryption: { keys: [{ slot: 0, nodeID: {}, lockToState: true }] } }
    - { apiVersion: v1alpha1, kind: UserVolumeConfig, name: spare, encryption: { keys: [{ slot: 0, nodeID: {}, lockToState: true }, { slot: 1, nodeID: {} }] } }
`);
  expect((await wipe("home-cp-1", "STATE")).lost).toEqual([
    "lose the volumes that are encrypted with lockToState or a TPM: locked on home-cp-1",
  ]);
  expect((await wipe("home-cp-1", "EPHEMERAL")).lost).toEqual([UNKNOWN]);
});

it.each([[["attic"]], [["home-worker-1", "removed-node"]]])(
  "only the cluster's nodes count as having a copy among %j",
  async (names) => {
    const { cwd, wipe } = await prepare();
    const volumes = [{ claim: "home/photos", place: "nodes", copies: [names] }];
    await writeFile((await castleHome(cwd, "home")).volumes, JSON.stringify({ at: "", volumes }));
    expect((await wipe("home-worker-1", "EPHEMERAL")).lost).toContain(
      "lose the persistent volumes home/photos",
    );
  },
);

it.each<[Partial<ChangePlan>, string]>([
  [{}, ","],
  [{ mayDeleteOrphans: true }, " unless Longhorn deletes it as an orphan,"],
  [{ effects: [{ kind: "lose-unknown-volumes" }] }, " unless its storage system deletes it,"],
])("a restore with %j says whether a newer volume stays", async (plan, ending) => {
  const { context, backUp } = await prepare();
  await backUp({ "home/mail": "replicated" });
  const backupVolumes = { source: "backup", at: "2020-01-01T00:00:00Z", volumes: [] } as const;
  const { notes } = await findLosses(context, undefined, { effects: [], backupVolumes, ...plan });
  expect(notes[0]).toContain(`home/mail is newer than the backup. Its data stays on the nodes${ending}`);
});
