import { expect, it } from "vitest";
import { savedClaimShape, type WalArchive } from "../../../formats/backup/contents.ts";
import { createFolderStorage } from "../../../clients/storage/folder.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { assertRestorePlanned, isDestructive } from "../../infrastructure/effects.ts";
import { Secret } from "../../../support/secret.ts";
import { sha256 } from "../../../support/sha256.ts";
import type { Copy } from "../volumes/claims/volume-content.ts";
import { NO_RECOVERY } from "../volumes/claims/wal-archive.ts";
import { assertClaimsRestored } from "./claim-recovery.ts";
import { chooseSnapshots, listRestoreEffects } from "./choose-snapshots.ts";
import type { Candidate } from "../loss/lost-claims.ts";
import { describeDecisions } from "./returning-claims.ts";
import { addLineage } from "../../../formats/backup/origin.ts";
import { readAs } from "../files/origin.ts";

const OWN = addLineage({ cluster: "id", hypervisor: "proxmox:pve" });
const DAYS = ["2027-01-01", "2027-01-02", "2027-01-03"];
/** The snapshot of each day is a file with that date. */
const read = (path: string) =>
  Promise.resolve(DAYS.map((day) => Buffer.from(day)).find((file) => path.endsWith(sha256(file))));
const repository = {
  castle: "home",
  key: new Secret(""),
  storage: { ...createFolderStorage("unused"), read },
};

function createCopy(day: string, more: Partial<Copy> = {}): Copy {
  const source = { storageClass: "", method: "files", mountPoint: "/var" } as const;
  const size = { bytes: 1e9, files: 1000 };
  return {
    claim: "home/photos",
    node: "attic",
    disk: "1",
    hook: false,
    consistency: { pointInTime: true },
    source,
    ...size,
    snapshot: sha256(day),
    taken: day,
    backup: day,
    origin: OWN,
    repository,
    ...more,
  };
}

function createCandidate(
  name: string,
  path = `/var/${name}`,
): Candidate & Required<Pick<Candidate, "saved">> {
  const volume = { metadata: { name }, spec: { hostPath: { path } } };
  const saved = savedClaimShape.parse({
    claim: { metadata: { namespace: "home", name }, spec: {} },
    namespace: {},
    volume,
  });
  return { claim: `home/${name}`, saved, isLost: true, isErased: () => true };
}

const photos = createCandidate("photos");

async function plan(
  copies: readonly Copy[] | CastleError,
  candidates: readonly Candidate[] = [photos],
  exclude: string[] = [],
) {
  const open = () =>
    copies instanceof CastleError
      ? Promise.reject(copies)
      : Promise.resolve({
          copies,
          reader: readAs(OWN),
          definitions: [],
          cluster: undefined,
          taken: "",
        });
  const decisions = await chooseSnapshots(open, { exclude }, candidates);
  const effects = listRestoreEffects(decisions);
  return { effects, ...describeDecisions(decisions, effects, new Date("2027-01-05")) };
}

it("promises the newest snapshot, and allows no other write", async () => {
  const planned = await plan([createCopy("2027-01-02"), createCopy("2027-01-01")]);
  const write = { claim: "home/photos", snapshot: sha256("2027-01-02"), hasData: false };
  expect(planned).toMatchObject({
    effects: [{ kind: "restore-volume", claim: write.claim, snapshot: write.snapshot }],
    notes: [
      "The data of home/photos returns from the backup of 2027-01-02 (3 days ago); what was written since then is not in it.",
    ],
  });
  assertRestorePlanned(planned, write);
  for (const other of [{ hasData: true }, { snapshot: sha256("2027-01-01") }, { claim: "home/mail" }])
    expect(() => assertRestorePlanned(planned, { ...write, ...other })).toThrow("The plan did not include");
});

it("fails a command that has not kept its promise", async () => {
  const source = createCopy("2027-01-02");
  const { effects } = await plan([source]);
  const end = (action?: "kept" | "restored") => () => {
    const results =
      action === undefined ? [] : [{ claim: photos.saved.claim.metadata, node: "attic", source, action }];
    assertClaimsRestored(
      { results, checked: new Set(results.map(() => photos.claim)), failures: [] },
      effects,
    );
  };
  expect(end()).toThrow("the claim was not found");
  expect(end("kept")).toThrow("already has other files");
  expect(end("restored")).not.toThrow();
});

it("promises no snapshot that the repository lacks, and keeps the claim's pods waiting", async () => {
  expect(await plan([createCopy("2026-12-24")])).toMatchObject({
    effects: [{ kind: "check-volume" }],
    notes: [expect.stringMatching(/^The data of home\/photos does not return.*is missing/)],
  });
});

it("does not take unreachable backups for none", async () => {
  const down = new CastleError("backup/place", { message: "S3 is down" });
  expect(await plan(down, [{ ...photos, waits: "if-unknown" }])).toMatchObject({
    effects: [{ kind: "check-volume" }],
    notes: ["It is unknown whether a backup has the data of home/photos: S3 is down."],
  });
});

it("promises nothing for an excluded claim", async () => {
  expect(await plan([createCopy("2027-01-01")], [photos], ["home/*"])).toMatchObject({
    effects: [],
    notes: [],
  });
});

it.each([
  { files: 0, chosen: "2027-01-01" },
  { files: 2, chosen: "2027-01-02" },
])(
  "warns if the newest copy has only $files files, and restores that of $chosen",
  async ({ files, chosen }) => {
    expect(
      await plan([createCopy("2027-01-02", { files, bytes: files }), createCopy("2027-01-01")]),
    ).toMatchObject({
      effects: [{ taken: chosen, snapshot: sha256(chosen) }],
      differences: [expect.stringContaining("home/photos")],
    });
  },
);

it("asks before it restores another cluster's data", async () => {
  const foreign = createCopy("2027-01-03", {
    origin: { ...OWN, lineage: "copy", hypervisor: "proxmox:drill" },
    foreignOrigin: "a cluster on proxmox:drill",
  });
  expect((await plan([foreign])).effects.map(isDestructive)).toEqual([true]);
  const { effects, differences } = await plan([foreign, createCopy("2027-01-01")]);
  expect(effects).toEqual([expect.objectContaining({ taken: "2027-01-01" })]);
  expect([effects.some(isDestructive), differences]).toEqual([
    false,
    [expect.stringContaining("proxmox:drill")],
  ]);
});

it("holds a claim inside a restored one, even if it is excluded", async () => {
  const candidates = [photos, createCandidate("inbox", "/var/photos/inbox"), createCandidate("photos2")];
  expect((await plan([createCopy("2027-01-01")], candidates, ["home/inbox"])).effects).toMatchObject([
    { kind: "restore-volume", claim: "home/photos" },
    { kind: "check-volume", claim: "home/inbox" },
  ]);
});

// Holds of 0.5.0 name no snapshot.
it.each([{}, { snapshot: sha256("2027-01-02") }])(
  "names an unfinished overwrite, unless it is excluded (%#)",
  async (more) => {
    const recovery = {
      saved: photos.saved,
      backup: "/backups/b",
      source: photos.claim,
      overwrites: true,
      ...more,
    };
    const held = [{ claim: photos.claim, saved: photos.saved, recovery, waits: "always" as const }];
    expect(await plan([createCopy("2027-01-02")], held)).toMatchObject({
      effects: [{ kind: "restore-volume", taken: "2027-01-02" }, { kind: "overwrite-volume" }],
      alternatives: [expect.stringContaining("castle volumes restore home/photos --cancel")],
    });
    expect((await plan([createCopy("2027-01-02")], held, [photos.claim])).effects).toEqual([
      { kind: "check-volume", claim: photos.claim },
    ]);
  },
);

it("does not promise to keep a populator's files in a volume that it overwrites", async () => {
  const { saved: plain, ...photos } = createCandidate("photos");
  const dataSourceRef = { apiGroup: "volsync.backube", kind: "ReplicationDestination", name: "photos" };
  const saved = { ...plain, claim: { ...plain.claim, spec: { ...plain.claim.spec, dataSourceRef } } };
  const describe = async (overwrites: boolean) =>
    (
      await plan([createCopy("2027-01-01")], [{ ...photos, saved, recovery: { saved, overwrites } }])
    ).notes.join();
  expect(await describe(false)).toContain("castle keeps those files");
  expect(await describe(true)).not.toContain("castle keeps those files");
});

function createInstance(archive: Partial<WalArchive>): Candidate & Required<Pick<Candidate, "saved">> {
  const { saved, ...candidate } = createCandidate("pg-1");
  const labels = { "cnpg.io/cluster": "pg", "cnpg.io/pvcRole": "PG_DATA" };
  const claim = { ...saved.claim, metadata: { ...saved.claim.metadata, labels } };
  const walArchive = { name: "s3://wal/pg", instances: 1, ...archive };
  return { ...candidate, saved: { ...saved, claim, walArchive } };
}

const database = [createCopy("2027-01-01", { claim: "home/pg-1" })];

it("leaves a database with a WAL archive to its own recovery, unless the owner asks", async () => {
  const instance = createInstance({});
  expect(await plan(database, [instance])).toMatchObject({
    effects: [{ kind: "check-volume", claim: "home/pg-1" }],
    notes: [expect.stringContaining("CloudNativePG recovers it from its WAL archive s3://wal/pg")],
  });
  const asked = { ...instance, recovery: { saved: instance.saved, source: "home/pg-1" } };
  for (const candidate of [asked, createInstance({ isBypassed: true, obstacle: NO_RECOVERY })])
    expect(await plan(database, [candidate])).toMatchObject({
      effects: [{ kind: "restore-volume" }],
      notes: [expect.stringContaining("returns from"), expect.stringContaining("starts a new timeline")],
    });
});

it.each([{ obstacle: NO_RECOVERY }, { defect: "its WAL archiving does not work" }])(
  "says that a lost database would not recover: %o",
  async (archive) => {
    const { notes } = await plan(database, [createInstance(archive)]);
    expect(notes).toEqual([expect.stringContaining("it does not start until you choose")]);
  },
);

it("restores exactly the saved snapshot, also if a database has an archive, or if the snapshot is empty", async () => {
  const empty = createCopy("2027-01-02", { claim: "home/pg-1", files: 0, bytes: 0 });
  const instance = createInstance({});
  const save = { backup: empty.backup, snapshot: empty.snapshot, taken: empty.taken };
  const saved = [{ ...instance, recovery: { saved: instance.saved, save } }];
  expect((await plan([empty, ...database], saved)).effects).toMatchObject([
    { kind: "restore-volume", snapshot: empty.snapshot, isSaved: true },
  ]);
  expect(await plan(database, saved)).toMatchObject({
    effects: [],
    notes: [expect.stringContaining("lacks the snapshot")],
  });
});

it("says, also with --yes, that a copy is not of one moment, and what to do about a dump", async () => {
  const consistency = { pointInTime: false, reason: "it changed" };
  const { notes, differences } = await plan([createCopy("2027-01-02", { consistency, hook: true })]);
  expect(differences).toEqual([
    expect.stringMatching(
      /^The backup of home\/photos is not a point-in-time copy, because it changed.*dump/,
    ),
  ]);
  expect(notes).toEqual(expect.arrayContaining([...differences]));
});
