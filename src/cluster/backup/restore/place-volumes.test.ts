import { expect, test } from "vitest";
import type { HeldVolume } from "../../../formats/backup/contents.ts";
import { chooseCopy } from "../files/choose-copy.ts";
import { isDeleted, mergeCopies } from "../files/copies.ts";
import { readAs } from "../files/origin.ts";
import type { Disk } from "../../volumes/inventory.ts";
import type { Area } from "../../../manifests/platform/storage/layout.ts";
import { placeVolumes, type RestoreTargets } from "./place-volumes.ts";
import { known } from "../../../spec/known.ts";

const claim = (name: string) => ({ namespace: "shop", name });

function held(name: string, node: string, bytes = 10): HeldVolume {
  return { claim: `shop/${name}`, node, disk: node, snapshot: name, bytes, files: 1, hook: false };
}

function disk(node: string, folders: Partial<Record<Area, string[]>> = {}): Disk {
  const list = (area: Area) => (folders[area] ?? []).map((name) => ({ claim: claim(name), node, bytes: 1 }));
  return {
    node,
    sizeBytes: 100,
    freeBytes: 100,
    volumes: list("volumes"),
    incoming: list("incoming"),
    replaced: list("replaced"),
  };
}

function plan(volumes: HeldVolume[], targets: Partial<RestoreTargets>, overwrite = false) {
  return placeVolumes(volumes, { disks: [], bindings: [], consumers: [], ...targets }, overwrite).map(
    ({ action, node }) => `${action} ${node}`,
  );
}

test.each(["volumes", "replaced"])(
  "data in %s stays on its node, and is replaced only on request",
  (area) => {
    const disks = [disk("a"), disk("b", { [area]: ["db"] })];
    expect(plan([held("db", "a")], { disks })).toEqual(["kept b"]);
    expect(plan([held("db", "a")], { disks }, true)).toEqual(["replaced b"]);
  },
);

test("a partial copy does not count as data", () => {
  expect(plan([held("db", "b")], { disks: [disk("a", { incoming: ["db"] }), disk("b")] })).toEqual([
    "restored b",
  ]);
});

test("the volumes of nodes that are gone stay together, on disks that others do not need", () => {
  const volumes = [held("db-0", "x"), held("db-1", "y"), held("log-0", "x"), held("db-2", "a")];
  expect(plan(volumes, { disks: [disk("a"), disk("b"), disk("c")] })).toEqual([
    "restored b",
    "restored c",
    "restored b",
    "restored a",
  ]);
});

test("a missing volume joins the other volume of its pod", () => {
  const consumers = ["db", "log"].map((name) => ({ claim: claim(name), pod: "db-0" }));
  const disks = [disk("a"), disk("b", { volumes: ["log"] })];
  expect(plan([held("db", "a"), held("log", "a")], { disks, consumers })).toEqual(["restored b", "kept b"]);
});

test("two copies, and a name that is a path, are refused", () => {
  const disks = [disk("a", { volumes: ["db"] }), disk("b", { volumes: ["db"] })];
  expect(() => plan([held("db", "a")], { disks }, true)).toThrow("on a and on b");
  expect(() => plan([held("../db", "a")], { disks })).toThrow("not the name of a claim");
});

function backup(day: number, diskId: string, volumes: HeldVolume[]) {
  return {
    name: `day-${day}`,
    taken: new Date(2026, 0, day),
    bytes: 1,
    proof: undefined,
    volumes: { held: volumes, missing: [], foreign: [], disks: [diskId] },
  };
}

test.each([
  ["started empty on a new disk", backup(3, "b", [held("db", "b", 0)]), true],
  ["is absent from a new disk", backup(3, "b", []), true],
  ["was restored to a new disk", backup(3, "b", [held("db", "b")]), false],
  ["was deleted from its disk", backup(3, "a", []), false],
])("whether an older backup is named if the volume %s", (_, newest, isNamed) => {
  const backups = [newest, ...[2, 1].map((day) => backup(day, "a", [held("db", "a")]))];
  const { copy, lost } = known(chooseCopy(mergeCopies(backups), readAs(undefined), { claim: "shop/db" }));
  const isLeftOut = copy.backup !== newest.name && !isDeleted(copy, [newest]);
  expect((isLeftOut ? copy : lost)?.backup).toBe(isNamed ? "day-2" : undefined);
});
