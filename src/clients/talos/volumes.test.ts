import { describe, expect, it } from "vitest";
import { fortress, fortressNode, fortressOnProxmox } from "../../../test/fixtures/talos/castle.ts";
import type { DiskEncryption, MachinePatch } from "../../spec/castle.ts";
import { Secret } from "../../support/secret.ts";
import {
  buildVolumePatches,
  encryptSeparateVolume,
  keepPlainVolumes,
  needsDiskKey,
} from "./disk-encryption.ts";
import { buildStoragePatches } from "./volumes.ts";

const container = {};
const vm = { driver: "qemu" } as const;
const encrypted = (key: DiskEncryption["key"], state = false) => ({
  ...fortress,
  disks: { encryption: { key, state } },
});

describe("encrypted volumes", () => {
  it("include only EPHEMERAL, unless STATE is requested", () => {
    expect(buildVolumePatches(encrypted("nodeID"), vm, undefined)).toMatchObject([{ name: "EPHEMERAL" }]);
    expect(buildVolumePatches(encrypted("nodeID", true), vm, undefined)).toMatchObject([
      { name: "EPHEMERAL" },
      { name: "STATE" },
    ]);
  });

  it.each<[string, DiskEncryption["key"], object]>([
    ["the node's own id", "nodeID", { nodeID: {} }],
    ["its TPM", "tpm", { tpm: { checkSecurebootStatusOnEnroll: true } }],
    ["a KMS", { kms: "https://kms.lan:4443" }, { kms: { endpoint: "https://kms.lan:4443" } }],
    ["the store's key", "static", { static: { passphrase: "from the store" } }],
  ])("are unlocked with %s", (_whose, key, slot) => {
    expect(buildVolumePatches(encrypted(key), vm, new Secret("from the store"))).toEqual([
      {
        apiVersion: "v1alpha1",
        kind: "VolumeConfig",
        name: "EPHEMERAL",
        encryption: { provider: "luks2", keys: [{ slot: 0, ...slot }] },
      },
    ]);
  });

  it("are not configured in a container, or without encryption in the spec", () => {
    expect(buildVolumePatches(encrypted("nodeID"), container, undefined)).toEqual([]);
    expect(buildVolumePatches(fortress, vm, undefined)).toEqual([]);
  });

  it("need the stored key only if the key is static and the node is not a container", () => {
    const { hypervisor } = fortressOnProxmox;
    expect(needsDiskKey({ ...encrypted("static"), hypervisor })).toBe(true);
    expect(needsDiskKey(encrypted("static"))).toBe(false);
    expect(needsDiskKey({ ...encrypted("tpm"), hypervisor })).toBe(false);
  });

  it("fail to render if the static key is missing", () => {
    expect(() => buildVolumePatches(encrypted("static"), vm, undefined)).toThrow("static key");
  });
});

it("a data disk has the static key even if the system's keys are in the TPM", () => {
  const node = { ...fortressNode("worker", 1), ...vm, storage: { size: 1 } };
  const castle = { ...encrypted("tpm", true), nodes: [node] };
  expect(needsDiskKey(castle)).toBe(true);
  expect(buildStoragePatches(castle, node, new Secret("stored"))[0]?.["encryption"]).toEqual({
    provider: "luks2",
    keys: [{ slot: 0, static: { passphrase: "stored" } }],
  });
});

const encrypt = (document: MachinePatch) => encryptSeparateVolume(document, encrypted("nodeID"), undefined);

describe.each(["ETCD", "CRI", "KUBELET", "LOG"])("the volume %s", (name) => {
  const folder = { kind: "VolumeConfig", name };
  const partition = { ...folder, provisioning: { minSize: "1GiB" } };

  it("is encrypted if it has its own partition", () => {
    expect(encrypt(partition)).toEqual({
      ...partition,
      encryption: { provider: "luks2", keys: [{ slot: 0, nodeID: {} }] },
    });
  });

  it("is unchanged if it is a directory, has its own keys, or disks.encryption is not set", () => {
    const own = { ...partition, encryption: { keys: [{ kms: {} }] } };
    expect([folder, own].map(encrypt)).toEqual([folder, own]);
    expect(encryptSeparateVolume(partition, fortress, undefined)).toEqual(partition);
  });

  it("stays unencrypted on a node that has formatted it, and is reported", () => {
    const wanted = [{ machine: {} }, encrypt(partition)];
    expect(keepPlainVolumes(wanted, [partition])).toEqual({
      documents: [{ machine: {} }, partition],
      names: [name],
    });
    expect(keepPlainVolumes(wanted, wanted)).toEqual({ documents: wanted, names: [] });
  });
});
