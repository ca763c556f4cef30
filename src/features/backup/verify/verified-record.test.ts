import { expect, it } from "vitest";
import { OWN_ORIGIN, onDay, openCheckout } from "../../../../test/fixtures/checked-out-cluster.ts";
import { partial } from "../../../../test/fixtures/partial.ts";
import { encodeKeys } from "../../../../test/fixtures/simulation/world/snapshot.ts";
import { deriveRecipient, generateKey } from "../../../clients/secrets/age.ts";
import { sealBackup } from "../../../cluster/backup/files/archive.ts";
import type { BackupVolumes } from "../../../formats/backup/contents.ts";
import { readBackups, writeProof } from "../../../cluster/backup/files/stored-backups.ts";
import { openBackupStorage } from "../../../cluster/backup/open-storage.ts";
import { loadUserIdentity } from "../../../cluster/secrets/secret-store.ts";
import type { Secret } from "../../../support/secret.ts";
import { isVerified, type Verification, verifyBackup } from "./verify-backup.ts";

const SNAPSHOT = encodeKeys([{ key: "/registry/configmaps/shop/settings", value: "{}", revision: 1 }]);
const EARLIER = { sha256: "earlier", at: onDay(2).toISOString(), objects: 1 };

interface Contents {
  readonly snapshot?: Buffer;
  readonly volumes?: BackupVolumes;
  readonly key?: Secret;
}

/** Verifies a backup that has the record `EARLIER`. */
async function verify({ snapshot = SNAPSHOT, volumes, key }: Contents) {
  const { context, addBackup } = await openCheckout();
  const [storage, name] = [openBackupStorage(context), await addBackup(1)];
  const about = { authority: "", talos: "", kubernetes: "", etcd: { revision: "1", objects: 1 }, volumes };
  const taken = onDay(1).toISOString();
  const manifest = { format: 1, castle: "fort", cluster: OWN_ORIGIN.cluster, taken, ...about } as const;
  const configuration = { spec: context.text, files: new Map(), secrets: new Map() };
  const recipient = await deriveRecipient(key ?? (await loadUserIdentity(context)));
  await storage.write(name, await sealBackup({ manifest, snapshot, configuration }, recipient));
  await writeProof(storage, name, EARLIER);
  const options = { installTools: false, withoutLab: "--no-lab" };
  const outcome = await verifyBackup(context, options, { storage, name }).then(
    isVerified,
    ({ code }) => code,
  );
  return [outcome, (await readBackups(storage, "fort"))[0]?.proof];
}

it("an intact backup is recorded as verified, at the level that was checked", async () => {
  expect(await verify({})).toMatchObject([true, { level: "data", objects: 1 }]);
});

it("a backup with a damaged etcd snapshot loses its record", async () => {
  expect(await verify({ snapshot: SNAPSHOT.subarray(1) })).toEqual(["backup/damaged", undefined]);
});

it("a backup that lacks the volumes of a node loses its record", async () => {
  const volumes = { held: [], foreign: [], disks: [], missing: [{ node: "w1", reason: "it is off" }] };
  expect(await verify({ volumes })).toEqual([false, undefined]);
});

it("a backup that this computer cannot decrypt keeps its record", async () => {
  expect(await verify({ key: await generateKey() })).toEqual(["backup/key", EARLIER]);
});

it.each([
  [{}, true],
  [{ missing: ["key"] }, false],
  [{ changed: ["key"] }, false],
  [{ added: ["key"] }, false],
  [{ refused: ["kind"] }, false],
  [{ unseen: ["key"] }, false],
])("a temporary cluster with %j counts as verified: %s", (found, expected) => {
  const lists = {
    same: 1,
    missing: [],
    changed: [],
    added: [],
    objects: 1,
    kinds: 1,
    refused: [],
    unseen: [],
  };
  const both = { ...lists, ...found };
  expect(isVerified(partial<Verification>({ level: "cluster", difference: both, served: both }))).toBe(
    expected,
  );
});
