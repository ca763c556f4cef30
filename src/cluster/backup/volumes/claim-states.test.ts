import { expect, it } from "vitest";
import { describeProtection } from "../../volumes/claim-text.ts";
import { findClaimState } from "./claim-states.ts";
import { addLineage } from "../../../formats/backup/origin.ts";
import { readAs } from "../files/origin.ts";
import { mergeCopies } from "../files/copies.ts";
import type { StoredBackup } from "../files/stored-backups.ts";

const claim = "default/photos";
const buildBackup = (day: number, hypervisor: string, volumes: object) => ({
  name: `day-${day}`,
  taken: new Date(Date.UTC(2027, 0, day)),
  bytes: 1,
  proof: undefined,
  origin: addLineage({ cluster: "12345678", hypervisor, hasVolumes: true }),
  volumes: { held: [], missing: [], disks: [], foreign: [], ...volumes },
});
const read = (backups: readonly StoredBackup[]) => ({
  backups,
  reader: readAs(backups[0]?.origin),
  copies: mergeCopies(backups),
});

it("names both reasons if a moved cluster cannot read a claim that only its former hosts have backed up", () => {
  const backups = [
    buildBackup(2, "proxmox:new", { missing: [{ claim, node: "worker", reason: "timeout" }] }),
    buildBackup(1, "proxmox:old", { held: [{ claim, snapshot: "a", bytes: 1, files: 1, node: "worker" }] }),
  ];
  expect(findClaimState({ claim, choice: "included" }, read(backups)).reason).toBe(
    "that backup is from another origin, cluster ID 12345678 on proxmox:old; the newest backup could not read it",
  );
});

it.each([
  [{ pointInTime: true }, "", false],
  [undefined, "; not known to be a point-in-time copy", false],
  [{ pointInTime: false, reason: "it changed" }, "; not a point-in-time copy, because it changed", false],
  [{ pointInTime: false, databases: ["SQLite"] }, "; not a point-in-time copy of its SQLite database", true],
])("describes the newest copy with the record %j", (consistency, remark, isFinding) => {
  const held = { claim, snapshot: "a", bytes: 1, files: 1, node: "worker" };
  const backups = [
    buildBackup(2, "proxmox:new", { held: [{ ...held, consistency }] }),
    buildBackup(1, "proxmox:new", {
      held: [{ ...held, consistency: { pointInTime: false, databases: ["MongoDB"] } }],
    }),
  ];
  const state = findClaimState({ claim, choice: "included" }, read(backups));
  expect(describeProtection(state, new Date("2027-01-05"))).toBe(
    `backed up 3 days ago, not verified${remark}`,
  );
  expect(state.pointInTime).toBe(consistency?.pointInTime);
  expect(state.inconsistentDatabase !== undefined).toBe(isFinding);
  expect(findClaimState({ claim, choice: "excluded" }, read(backups)).inconsistentDatabase).toBeUndefined();
});
