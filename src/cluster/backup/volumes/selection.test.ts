import { expect, it } from "vitest";
import {
  ON_DATA_DISK,
  ON_NODE,
  ON_SHARE,
  serveClaims,
  type StubClaim,
} from "../../../../test/fixtures/claims.ts";
import type { VolumeSelection } from "../../../spec/castle.ts";
import type { VolumeObject } from "../../../formats/secrets/external-volumes.ts";
import { chooseVolume, isFileShare, matches, surveyClaims } from "./selection.ts";
import { ALL_CLAIMS } from "../../../spec/defaults.ts";

const ALL = { include: [ALL_CLAIMS] };
const SHOP = { claim: "shop/data", storageClass: "local-path" };

it.each([
  "*",
  "*/*",
  "shop/data",
  "shop/*",
  "*/data",
  "s*p/d**a",
  "shop/data*",
  "class:local-path",
  "class:local*",
])("%s matches shop/data", (entry) => {
  expect(matches(entry, SHOP)).toBe(true);
});

it.each([
  "shop/dat",
  "hop/*",
  "shop/d.ta",
  "shop/dat*ata",
  "shop/*t*d*",
  "shop/*cache**",
  "class:local",
  "class:shop*",
])("%s does not match shop/data", (entry) => {
  expect(matches(entry, SHOP)).toBe(false);
});

it.each<[string, VolumeObject["spec"], VolumeSelection | undefined, string]>([
  ["castle's class by default", ON_DATA_DISK, undefined, "included"],
  ["castle's class beside a selection", ON_DATA_DISK, { include: ["wiki/*"] }, "included"],
  ["castle's class, excluded", ON_DATA_DISK, { exclude: ["shop/*"] }, "excluded"],
  ["another class by default", ON_NODE, undefined, "unprotected"],
  ["another class with all claims", ON_NODE, ALL, "included"],
  ["a pattern in both lists", ON_NODE, { include: ["shop/*"], exclude: ["class:local-path"] }, "excluded"],
  ["a name against a pattern", ON_NODE, { include: ["shop/data"], exclude: ["shop/*"] }, "included"],
  ["a name in both lists", ON_NODE, { include: ["shop/data"], exclude: ["shop/data"] }, "excluded"],
  ["a share with wildcards only", ON_SHARE, { include: [ALL_CLAIMS, "*", "class:*"] }, "unprotected"],
  ["a share by class", ON_SHARE, { include: [ALL_CLAIMS, "class:nfs"] }, "included"],
  ["a share by namespace", ON_SHARE, { include: ["shop/*"] }, "included"],
  ["a share, excluded", ON_SHARE, { ...ALL, exclude: ["class:nfs"] }, "excluded"],
  ["a raw device", { volumeMode: "Block" }, { include: ["shop/data"] }, "unprotected"],
  ["a raw device, excluded", { volumeMode: "Block" }, { exclude: ["shop/data"] }, "excluded"],
])("chooses %s", (_, spec, selection, choice) => {
  const object = { metadata: { name: "pv" }, spec };
  expect(
    chooseVolume({ ...SHOP, name: "pv", storageClass: spec.storageClassName ?? "", object }, selection)
      .choice,
  ).toBe(choice);
});

it.each<[string, Record<string, string>, boolean]>([
  ["nfs.csi.k8s.io", {}, true],
  ["smb.csi.k8s.io", {}, true],
  ["cephfs.csi.ceph.com", {}, true],
  ["csi.san.synology.com", { protocol: "smb" }, true],
  ["csi.san.synology.com", { protocol: "iscsi" }, false],
  ["truenas", { node_attach_driver: "nfs" }, true],
  ["nfs-box", { node_attach_driver: "iscsi" }, false],
  ["rook-ceph.cephfs.csi.ceph.com", {}, false],
  ["driver.longhorn.io", {}, false],
  ["csi.proxmox.sinextra.dev", {}, false],
])("%s with %o is a file share: %s", (driver, volumeAttributes, isShare) => {
  expect(isFileShare({ csi: { driver, volumeHandle: "1", volumeAttributes } })).toBe(isShare);
});

async function survey(claims: readonly StubClaim[], selection: VolumeSelection) {
  const { api } = await serveClaims(claims);
  const found = await surveyClaims(api, selection, new AbortController().signal);
  return found.map(({ claim, choice, reason }) => ({ claim, choice, reason }));
}

it("surveys bound claims only, and excludes the ephemeral ones", async () => {
  const ownerReferences = [{ apiVersion: "v1", kind: "Pod", name: "job", uid: "1" }];
  const claims = [
    { claim: "shop/data", volume: ON_NODE },
    { claim: "shop/new" },
    { claim: "shop/taken", volume: { ...ON_NODE, claimRef: { namespace: "wiki", name: "data" } } },
    { claim: "shop/scratch", volume: ON_NODE, metadata: { ownerReferences } },
  ];
  expect(await survey(claims, ALL)).toEqual([
    { claim: "shop/data", choice: "included" },
    { claim: "shop/scratch", choice: "excluded", reason: "it is deleted with its pod" },
  ]);
});

it("excludes VolSync's temporary claims and caches, unless they are named", async () => {
  const own = { "app.kubernetes.io/created-by": "volsync" };
  const claims = Object.entries({
    "volsync-wiki-src": { ...own, "volsync.backube/cleanup": "1" },
    "vs-prime-1": { ...own, "volsync.backube/populator-pvc-for": "wiki" },
    "volsync-src-wiki-cache": own,
    "volsync-wiki-cache": own,
    "volsync-named-cache": own,
    "volsync-wiki-dest": own,
    "volsync-mine-cache": {},
  }).map(([name, labels]) => ({ claim: `shop/${name}`, volume: ON_NODE, metadata: { labels } }));
  const found = await survey(claims, { include: [ALL_CLAIMS, "shop/volsync-named-cache"] });
  expect(found.filter(({ choice }) => choice !== "excluded").map(({ claim }) => claim)).toEqual([
    "shop/volsync-named-cache",
    "shop/volsync-wiki-dest",
    "shop/volsync-mine-cache",
  ]);
});

it("selects a whole database by one of its claims, but not its namesake in another namespace", async () => {
  const metadata = { labels: { "cnpg.io/cluster": "db", "cnpg.io/pvcRole": "PG_DATA" } };
  const claims = ["shop/db-1", "shop/db-2", "wiki/db-1"].map((claim) => ({
    claim,
    volume: ON_SHARE,
    metadata,
  }));
  expect(await survey(claims, { include: ["shop/db-1"] })).toEqual([
    { claim: "shop/db-1", choice: "included" },
    { claim: "shop/db-2", choice: "included" },
    { claim: "wiki/db-1", choice: "unprotected", reason: expect.stringContaining("file share") },
  ]);
});
