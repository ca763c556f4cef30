import { expect, it } from "vitest";
import { fortressOnProxmox } from "../../../../test/fixtures/talos/castle.ts";
import { known } from "../../../spec/known.ts";
import { listSurvivingMounts } from "./disk-layout.ts";

const volume = (name: string, match: string, ...keys: object[]) => ({
  kind: "UserVolumeConfig",
  name,
  provisioning: { diskSelector: { match } },
  encryption: { keys },
});

it.each([
  ["STATE", ["legacy", "other", "located", "uuid", "tpm"]],
  ["machine", ["legacy", "other", "located", "uuid"]],
] as const)(
  "only folders that are known to be on another disk, and keep a key, survive the loss of %s",
  (lost, names) => {
    const documents = [
      { machine: { disks: [{ partitions: [{ mountpoint: "/var/mnt/legacy" }] }] } },
      volume("other", "disk.size > 9u && !system_disk"),
      volume("either", "!system_disk || disk.size > 9u"),
      volume("unknown", "disk.size > 9u"),
      volume("located", "disk.size > 9u"),
      volume("edited", "!system_disk"),
      volume("uuid", "!system_disk", { nodeID: {} }),
      volume("tpm", "!system_disk", { tpm: {} }),
      volume("locked", "!system_disk", { nodeID: {}, lockToState: true }),
    ];
    const isOnSystemDisk = new Map(Object.entries({ "u-located": false, "u-edited": true }));
    const layout = { node: known(fortressOnProxmox.nodes[0]), isLive: true, documents, isOnSystemDisk };
    expect(listSurvivingMounts(fortressOnProxmox, layout, lost)).toEqual(
      names.map((name) => `/var/mnt/${name}`),
    );
  },
);
