import { expect, it } from "vitest";
import { partial } from "../../../../test/fixtures/partial.ts";
import { PROXMOX_SPEC, parseCastle } from "../../../../test/fixtures/proxmox-spec.ts";
import type { BackupContents, HeldVolume, Manifest } from "../../../formats/backup/contents.ts";
import { encodeField } from "../../../clients/etcd/protobuf.ts";
import { ZONE_LABEL } from "../../../spec/node-labels.ts";
import { GIB } from "../../../support/units.ts";
import type { VolumeFlags } from "../check-volumes.ts";
import { readLayout } from "../empty-claims.ts";
import { readStorageObjects, type StorageSource } from "../storage/check-storage.ts";
import { planRelocation, sumRestored } from "./plan-move.ts";

const { signal } = new AbortController();
const withWorkers = (workers: string, more = "") =>
  PROXMOX_SPEC.replace("11 } }", `11 }, workers: { from: 192.168.1.21, ${workers} } }`) + more;
const FORMER = withWorkers("count: 2, pci: [{ mapping: gpu }]", "ingress: { hosts: [photos.example.org] }\n");

interface Volume {
  readonly name: string;
  readonly node?: string;
  readonly gib?: number;
  readonly path?: string;
  readonly mountPoint?: string;
  readonly isOwn?: boolean;
  readonly zone?: string;
}

/** @param objects by their keys; a buffer is protobuf */
async function plan(
  spec: string,
  volumes: readonly Volume[],
  flags: Partial<VolumeFlags> = {},
  objects: Record<string, object> = {},
) {
  const all = {
    "minions/home-worker-1": {},
    "minions/home-worker-2": {},
    "storageclasses/nfs": {},
    ...objects,
  };
  const held = volumes.map(
    ({ name, node = "home-worker-2", gib = 1, path = `/var/${name}`, mountPoint, isOwn, zone }) => {
      const matchExpressions = [
        { key: zone ? ZONE_LABEL : "kubernetes.io/hostname", operator: "In", values: [zone ?? node] },
      ];
      const [storageClassName, nodeAffinity] = [
        isOwn ? "castle" : "by-hand",
        { required: { nodeSelectorTerms: [{ matchExpressions }] } },
      ];
      const claimRef = { namespace: "family", name };
      Object.assign(all, {
        [`persistentvolumes/${name}`]: {
          metadata: { name },
          spec: { storageClassName, nodeAffinity, local: { path }, claimRef },
        },
      });
      const source = isOwn
        ? undefined
        : { storageClass: storageClassName, method: "files" as const, mountPoint };
      return partial<HeldVolume>({ claim: `family/${name}`, node, bytes: gib * GIB, source });
    },
  );
  const keys = new Map(
    Object.entries(all).map(([key, object]) => {
      const value = Buffer.isBuffer(object) ? object : Buffer.from(JSON.stringify(object));
      return [`/registry/${key}`, { value, created: 1n, modified: 1n }];
    }),
  );
  const contents = partial<BackupContents>({
    spec: FORMER,
    manifest: partial<Manifest>({ volumes: { held, foreign: [], missing: [], disks: [] } }),
  });
  const storage = partial<StorageSource>({ keys, backup: await readStorageObjects(keys, signal) });
  const layout = await readLayout(keys, contents.manifest, signal);
  return planRelocation(
    parseCastle(spec),
    contents,
    { storage, layout },
    {
      overwriteVolumes: false,
      skipVolumes: false,
      ...flags,
    },
  );
}

it("says nothing if the nodes are the same", async () => {
  expect(await plan(FORMER, [{ name: "photos", gib: 900 }])).toMatchObject({
    effects: [],
    notes: [],
    refusals: [],
    claims: [],
  });
});

it.each([
  [{ gib: 30 }, /^Fits: 50.* on the disks of home-worker-1 for 30/m, []],
  [{ gib: 45 }, /^May not fit: 50/m, []],
  [{ gib: 60 }, /^Moved to home-worker-1: family\/photos/m, ["volume/disk-full"]],
  [{ gib: 11, isOwn: true }, /^Moved to home-worker-1/m, ["volume/disk-full"]],
  [
    { mountPoint: "/var/mnt/tank", path: "/var/mnt/tank/photos" },
    /^Without a node: family\/photos/m,
    ["volume/no-storage"],
  ],
])("compares a claim with %j with the remaining worker's disks", async (volume, note, codes) => {
  const spec = withWorkers("count: 1, disk: 50GiB", "storage: { size: 10GiB }\n");
  const { notes, refusals } = await plan(spec, [{ name: "photos", ...volume }]);
  expect(notes.join("\n")).toMatch(note);
  expect(refusals.map(({ code }) => code)).toEqual(codes);
  for (const flags of [{ except: ["family/photos"] }, { mapClass: ["family/photos=nfs"] }])
    expect((await plan(spec, [{ name: "photos", ...volume }], flags)).refusals).toEqual([]);
});

it("never gives a claim the folder that another node's volume has at the same path", async () => {
  const volumes = [1, 2].map((index) => ({
    name: `db-${index}`,
    node: `home-worker-${index}`,
    path: "/var/db",
  }));
  expect((await plan(withWorkers("count: 1"), volumes)).refusals).toMatchObject([
    { message: expect.stringContaining("take family/db-2") },
  ]);
  // castle volumes restore would later write the claim that was left out over the other one.
  expect((await plan(withWorkers("count: 1"), volumes, { except: ["family/db-1"] })).refusals).toMatchObject([
    { message: expect.stringContaining("take family/db-2") },
  ]);
  const { claims } = await plan(withWorkers("count: 2, names: [a, b]"), volumes);
  expect(claims.map(({ node }) => node)).toEqual(["a", "b"]);
});

it("says that a claim with another class loses what was written since the backup", async () => {
  const { notes } = await plan(FORMER, [{ name: "photos" }], { mapClass: ["by-hand=nfs"] });
  expect(notes.join("\n")).toMatch(/family\/photos get the backup's data, even if .* newer data/);
});

it.each([
  [{}, { own: 1, other: 110 }],
  [{ except: ["family/films"] }, { own: 1, other: 10 }],
  [{ skipVolumes: true }, { own: 0, other: 0 }],
  [{ mapClass: ["longhorn=castle", "family/mail=nfs", "castle=nfs"] }, { own: 100, other: 11 }],
])("with %j, new machines need room for %j", (flags, expected) => {
  const source = { storageClass: "longhorn", method: "files" } as const;
  const held = [
    { claim: "family/notes", bytes: 1 },
    { claim: "family/mail", bytes: 10, source },
    { claim: "family/films", bytes: 100, source },
  ].map((one) => partial<HeldVolume>(one));
  expect(sumRestored(held, flags)).toEqual(expected);
});

it.each([
  { mapClass: ["by-hand"] },
  { mapClass: ["longhorn=nfs"] },
  { mapClass: ["by-hand=castle"] },
  { except: ["films"] },
])("refuses %j", async (flags) => {
  await expect(plan(FORMER, [{ name: "photos" }], flags)).rejects.toMatchObject({ code: "command/usage" });
});

const encode = (metadata: readonly Buffer[], ...spec: Buffer[]) =>
  Buffer.concat([
    Buffer.from("k8s\0"),
    encodeField(
      2,
      encodeField(1, ...metadata),
      encodeField(2, ...spec),
      encodeField(3, encodeField(1, "192.168.1.230")),
    ),
  ]);

it("names the DNS records, devices, settings, and objects that it cannot move", async () => {
  const selector = [
    encodeField(7, encodeField(1, "kubernetes.io/hostname"), encodeField(2, "home-worker-2")),
    encodeField(8, ""),
  ];
  const own = encodeField(11, encodeField(1, "app.kubernetes.io/part-of"), encodeField(2, "castle"));
  const spec = withWorkers("count: 1", "ingress: { hosts: [photos.example.org] }\n")
    .replaceAll("192.168.1.", "10.0.0.")
    .replace("gateway:", "dns: [192.168.1.53], gateway:");
  const { notes } = await plan(
    spec,
    [],
    {},
    {
      "deployments/family/photos": encode([], ...selector),
      "deployments/family/mail": encode([], encodeField(2, "home-worker-20")),
      "services/specs/family/dns": encode([], encodeField(8, "192.168.1.235")),
      "services/specs/traefik/traefik": encode([own], encodeField(8, "192.168.1.230")),
      "helm.toolkit.fluxcd.io/helmreleases/family/films": {
        spec: { values: { nas: "192.168.1.5" } },
        status: { node: "home-worker-2" },
      },
    },
  );
  expect(notes.slice(1)).toEqual([
    "Change your DNS records and port forwardings: photos.example.org to 10.0.0.230.",
    "Pods that need these find no node with them: the PCI device gpu.",
    "castle.yaml or its patches still name these old addresses: 192.168.1.53.",
    "These objects name an old node, zone, or address, and castle does not change them: deployments/family/photos (home-worker-2), services/family/dns (192.168.1.235), helm.toolkit.fluxcd.io/helmreleases/family/films (192.168.1.5).",
  ]);
});

const encodePod = (name: string, { owner = "", claim = "", node = "home-worker-2" }) => ({
  [`pods/family/${name}`]: encode(
    [
      encodeField(1, name),
      encodeField(3, "family"),
      ...(owner ? [encodeField(13, encodeField(1, "StatefulSet"), encodeField(3, owner))] : []),
    ],
    encodeField(1, encodeField(2, encodeField(10, encodeField(1, claim)))),
    encodeField(10, node),
  ),
});

it("says how to change the class of a StatefulSet without losing its claims", async () => {
  const pods = {
    ...encodePod("db-0", { owner: "db", claim: "photos" }),
    ...encodePod("mail-0", { owner: "mail", claim: "mail" }),
  };
  const volumes = [{ name: "photos" }, { name: "mail" }];
  const { notes } = await plan(FORMER, volumes, { mapClass: ["family/photos=nfs"] }, pods);
  expect(notes.filter((note) => note.includes("StatefulSet"))).toEqual([
    expect.stringMatching(/StatefulSet family\/db cannot change.*--cascade=orphan/),
  ]);
});

it("names the pods that nothing creates again", async () => {
  const pods = {
    ...encodePod("shell", {}),
    ...encodePod("stays", { node: "home-worker-1" }),
    ...encodePod("held", { claim: "photos" }),
    ...encodePod("db-0", { owner: "db" }),
  };
  expect((await plan(withWorkers("count: 1"), [{ name: "photos" }], {}, pods)).notes).toContain(
    "These pods are deleted with their nodes, and no controller creates them again: family/shell.",
  );
});

it("pins a folder to its node if that has left the volume's zone, and names what selects the zone", async () => {
  const objects = {
    "minions/home-worker-1": { metadata: { name: "home-worker-1", labels: { [ZONE_LABEL]: "pve" } } },
    "minions/home-worker-2": { metadata: { name: "home-worker-2", labels: { [ZONE_LABEL]: "pve" } } },
    "deployments/family/photos": encode(
      [],
      encodeField(7, encodeField(1, ZONE_LABEL), encodeField(2, "pve")),
    ),
  };
  const spec = FORMER.replace("node: pve", "node: nuc");
  const { claims, notes } = await plan(
    spec,
    [{ name: "photos", zone: "pve" }, { name: "mail" }],
    {},
    objects,
  );
  expect(claims).toMatchObject([{ volume: { claim: "family/photos" }, node: "home-worker-2", moves: true }]);
  expect(notes.join("\n")).toMatch(
    /affinity .* PersistentVolumes photos too[^]*deployments\/family\/photos \(pve\)/,
  );
});

it.each([
  ["false", "count: 1", true],
  ["false", "count: 2, names: [a, b]", false],
  ["true", "count: 1", false],
])(
  "with degraded volumes allowed: %s, and %s, warns that Longhorn will wait: %s",
  async (value, workers, warns) => {
    const name = "allow-volume-creation-with-degraded-availability";
    const [metadata, csi] = [{ name: "v" }, { driver: "driver.longhorn.io", volumeHandle: "v" }];
    const objects = {
      "persistentvolumes/v": { metadata, spec: { csi, claimRef: { namespace: "family", name: "films" } } },
      "longhorn.io/settings/x/one": { metadata: { name }, value },
      "longhorn.io/volumes/x/v": {
        metadata,
        spec: { size: GIB },
        status: { kubernetesStatus: { namespace: "family", pvcName: "films" } },
      },
      "longhorn.io/replicas/x/a": { metadata, spec: { volumeName: "v" } },
      "longhorn.io/replicas/x/b": { metadata, spec: { volumeName: "v" } },
    };
    const { notes } = await plan(withWorkers(workers), [], {}, objects);
    expect(notes.some((note) => note.startsWith("Longhorn does not attach family/films"))).toBe(warns);
  },
);
