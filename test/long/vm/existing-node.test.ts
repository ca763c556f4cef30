import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { run } from "../../../src/support/run.ts";
import { stopAfterFailure } from "../../e2e/one-castle.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { BareVm } from "./bare-vm.ts";

const volume = (fields: string) => `{ apiVersion: v1alpha1, kind: VolumeConfig, ${fields} }`;
const ETCD = volume("name: ETCD, provisioning: { minSize: 2GiB, maxSize: 2GiB }");
const OWN_ARGS = "{ machine: { install: { grubUseUKICmdline: false } } }";
/** What 4bc0a5a5 renders for this node with the key nodeID. */
const RELEASED = [
  volume("name: EPHEMERAL, encryption: { provider: luks2, keys: [{ slot: 0, nodeID: {} }] }"),
  OWN_ARGS,
];

describe.skipIf(!canRunLab)(
  "a node with a plain etcd partition, whose GRUB ignores the image's arguments",
  () => {
    let vm: BareVm;
    const readEtcdVolume = async () => (await vm.get("volumestatuses"))["ETCD"];

    beforeAll(async () => {
      vm = await BareVm.prepare("t-plain");
      await vm.spec({ patches: [ETCD, ...RELEASED] });
      await vm.start();
    });
    afterAll(() => vm.castle.remove());

    stopAfterFailure();

    // castle restarts it for any change, because its kubelet never started.
    it("gets a warning and the setting for GRUB, and mounts the partition after a restart", async () => {
      const [boot, before] = [await vm.readBoot(), await readEtcdVolume()];
      await vm.spec({ encryption: "key: nodeID", patches: [ETCD] });
      const progress = await vm.start();
      expect(progress).toContain(`${vm.node} stores ETCD unencrypted`);
      expect(progress).toContain("machine.install.grubUseUKICmdline false → true");
      expect(await vm.readBoot()).not.toBe(boot);
      const after = await readEtcdVolume();
      expect(after).toMatchObject({ phase: "ready", partitionUUID: before.partitionUUID });
      expect(after).not.toHaveProperty("encryptionProvider");
    });

    // The images that castle builds do not boot without their arguments, so this reads GRUB's entry from the disk.
    it("would lose its kernel arguments in the installer without that setting", async () => {
      expect(await vm.read("/proc/cmdline")).toContain("castle.test=1");
      await vm.talosctl("patch", "machineconfig", `--patch=${OWN_ARGS}`);
      await vm.install("--no-reboot");
      const folder = join(vm.castle.labs.state, "machines");
      const { stdout } = await run("grep", ["-rahzoP", "-m1", "linux /B/vmlinuz[^\\n]*", folder]);
      expect(stdout).toContain("talos.platform=nocloud");
      expect(stdout).not.toContain("castle.test");
    });
  },
);
