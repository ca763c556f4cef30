import { expect, it } from "vitest";
import { selectExternal } from "./foreign.ts";

const services = { items: [{ spec: { clusterIP: "10.96.0.7" } }] };
const api = { call: () => Promise.resolve({ status: 200, body: services, warnings: [] }) };

it.each<[string, Record<string, string>, boolean]>([
  ["nfs", { server: "nas.example", share: "/mnt/tank/pvc-1" }, true],
  ["smb", { server: "nas.example", share: "pvc-1" }, true],
  ["iscsi", { portal: "192.0.2.1:3260", portals: "" }, true],
  ["nvmeof", { transport: "", transports: "tcp://192.0.2.1:4420,tcp://192.0.2.2:4420" }, true],
  ["nfs", { server: "nfs.storage.svc.cluster.local" }, false],
  ["iscsi", { portal: "", portals: "10.96.0.7:3260" }, false],
  ["nvmeof", { transport: "tcp://10.96.0.7:4420" }, false],
  ["nvmeof", { transport: "tcp://127.0.0.1:4420?host-iface=eth0" }, false],
  ["hostpath", { path: "/var/lib/csi-local-hostpath/v/pvc-1" }, false],
  ["zfs-local", { zfs_asset_name: "tank/pvc-1" }, false],
])("democratic-csi's %s with %o is outside the nodes: %s", async (attachment, attributes, isExternal) => {
  const volumeAttributes = { ...attributes, node_attach_driver: attachment };
  const spec = { csi: { driver: "truenas", volumeHandle: "pvc-1", volumeAttributes } };
  const volume = { name: "v", claim: "a/b", storageClass: "", object: { metadata: { name: "v" }, spec } };
  expect(await selectExternal(api, [volume], new AbortController().signal)).toEqual(
    isExternal ? [volume] : [],
  );
});
