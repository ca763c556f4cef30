import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { vi } from "vitest";
import { parseAllDocuments } from "yaml";
import { QEMU_TAG } from "../../../src/formats/proxmox/tags.ts";
import { LAB_KERNEL_ARGS } from "../../../src/parts/vm-catalogue.ts";
import { buildVmImage } from "../../../src/parts/vm-imager.ts";
import { DISK_FILE } from "../../../src/parts/vm-images.ts";
import { schematicId } from "../../../src/clients/talos/schematic.ts";
import { versions } from "../../../src/support/versions.ts";
import { RESTIC_IMAGE } from "../../../src/manifests/platform/storage/images.ts";
import { HandMadeCluster, joinObjects, MACHINES } from "../../e2e/adopt/hand-made-cluster.ts";
import type { CastleCommand } from "../../e2e/castle-command.ts";
import { buildParts } from "../../fixtures/build-parts.ts";
import { partsStore, proxmoxPartsStore } from "../../fixtures/parts.ts";
import { SLOWLY } from "./bare-vm.ts";
import { buildNextImager } from "./next-image.ts";

export const FIR = { name: "fir", address: "192.168.1.78", vmid: 4712, host: "pve2" } as const;
/** The VM is one patch release behind, so that castle upgrades it to one that a lab can build. */
export const OLD_TALOS = versions.talos.replace(/\d+$/, (patch) => String(Number(patch) - 1));
export const DATA_FILE = "/var/mnt/photos/file";

const GATEWAY = "192.168.1.1";
const KERNEL_ARGS = [...LAB_KERNEL_ARGS, "home.room=attic"];
const SCHEMATIC = schematicId([], KERNEL_ARGS);

/** The lab has no DHCP server. This is what the form on the console writes, and it is deleted after the first boot. */
const FIRST_NETWORK = JSON.stringify({
  addresses: [
    { address: `${FIR.address}/24`, linkName: "ens18", family: "inet4", scope: "global", flags: "permanent" },
  ],
  links: [{ name: "ens18", up: true }],
});

const DOCUMENTS = [
  { kind: "HostnameConfig", hostname: FIR.name, auto: "off" },
  {
    kind: "LinkConfig",
    name: "ens18",
    addresses: [{ address: `${FIR.address}/24` }],
    routes: [{ gateway: GATEWAY }, { destination: "10.20.0.0/16", gateway: "192.168.1.2" }],
  },
  { kind: "TimeSyncConfig", enabled: true, ntp: { servers: [GATEWAY] } },
  {
    kind: "UnattendedInstallConfig",
    installer: { image: `factory.talos.dev/metal-installer/${SCHEMATIC}:${OLD_TALOS}` },
    provisioning: { diskSelector: { match: 'disk.dev_path == "/dev/vda"' } },
  },
  {
    kind: "UserVolumeConfig",
    name: "photos",
    provisioning: { diskSelector: { match: 'disk.dev_path == "/dev/vdb"' }, minSize: "1GiB" },
  },
];

/** A hand-made cluster of a container and a worker in QEMU, which has the metal platform and no cloud-init drive. */
export class HandMadeVm {
  readonly cluster: HandMadeCluster;
  readonly #castle: CastleCommand;

  constructor(castle: CastleCommand) {
    this.#castle = castle;
    this.cluster = new HandMadeCluster(castle, [MACHINES[0]]);
  }

  async create(): Promise<void> {
    const file = await this.#buildDisk();
    await this.cluster.create({ hasFlux: false });
    const { control } = await this.#castle.lab();
    await control.call("images", { images: [...(await partsStore.images(["storage"]))] });
    await control.call("disks", { disks: [{ name: "metal", version: OLD_TALOS, file }] });
    await this.#createMachine();
    await this.#configure();
    const waitFor = (...what: string[]) =>
      vi.waitFor(() => this.cluster.kubectl("wait", ...what, "--for=condition=Ready"), SLOWLY);
    await waitFor("node", FIR.name);
    await waitFor("pods", "--all", "--all-namespaces");
    await this.talosctl("meta", "delete", "0x0a");
    await this.talosctl("debug", RESTIC_IMAGE, `--args=sh,-ec,echo kept >/host${DATA_FILE}; sync`);
  }

  talosctl(...args: readonly string[]): Promise<string> {
    return this.cluster.talosctl("-n", FIR.address, ...args);
  }

  /** The specs of Talos resources. */
  async get(...what: readonly string[]) {
    return parseAllDocuments(await this.talosctl("get", ...what, "-o", "yaml")).map((one) => one.toJS().spec);
  }

  async #buildDisk(): Promise<string> {
    await buildParts(proxmoxPartsStore, ["vm-imager"]);
    const imager = await buildNextImager(this.#castle, OLD_TALOS);
    const folder = join(this.#castle.folder, "metal-image");
    await mkdir(folder);
    const image = { platform: "metal", kernelArgs: KERNEL_ARGS, meta: FIRST_NETWORK, secureBoot: false };
    await buildVmImage(image, { version: OLD_TALOS, imager, keys: undefined, folder });
    return join(folder, DISK_FILE);
  }

  #createMachine(): Promise<void> {
    const { host, vmid, name } = FIR;
    const url = `https://factory.talos.dev/image/${SCHEMATIC}/${OLD_TALOS}/metal-amd64.qcow2`;
    return this.cluster.withProxmox(async (client) => {
      const post = (path: string, form: Record<string, string>) =>
        client.changeHost(host, path, { method: "POST", form, signal: undefined });
      await post("storage/local/download-url", { content: "import", filename: "metal.qcow2", url });
      await post("qemu", {
        vmid: String(vmid),
        name,
        tags: QEMU_TAG,
        cpu: "x86-64-v2-AES",
        cores: "2",
        memory: "3072",
        virtio0: "local-lvm:0,import-from=local:import/metal.qcow2",
        virtio1: "local-lvm:2",
        boot: "order=virtio0",
        net0: "virtio,bridge=vmbr0",
      });
      await client.changeMachine(FIR, { action: "resize", form: { disk: "virtio0", size: "20G" } });
      await post(`qemu/${vmid}/status/start`, {});
    });
  }

  async #configure(): Promise<void> {
    const { cluster } = this;
    const patch = joinObjects(DOCUMENTS.map((one) => ({ apiVersion: "v1alpha1", ...one })));
    await writeFile(join(cluster.folder, "fir.patch"), patch);
    await cluster.talosctl(
      "machineconfig",
      "patch",
      "worker.yaml",
      "--patch=@fir.patch",
      "--output=fir.yaml",
    );
    await cluster.talosctl("validate", "--mode=metal", "--config=fir.yaml");
    const { control } = await this.#castle.lab();
    const targets = [{ address: FIR.address, port: 50_000 }];
    const { host, port } = await control.call("forward", { name: FIR.name, targets });
    const node = [`--endpoints=${host}:${port}`, `--nodes=${host}:${port}`];
    await vi.waitFor(
      () => cluster.talosctl("apply-config", "--insecure", ...node, "--file=fir.yaml"),
      SLOWLY,
    );
  }
}
