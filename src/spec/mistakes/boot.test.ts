import { describe, expect, it } from "vitest";
import { type Additions, listMistakes } from "../../../test/fixtures/mistakes.ts";

const files = (...entries: string[]) => ({
  patches: `{ machine: { files: [${entries.map((entry) => `{ ${entry} }`).join()}] } }`,
});
const serviceConfig = (name: string) =>
  `{ apiVersion: v1alpha1, kind: ExtensionServiceConfig, name: ${name} }`;
const NVIDIA = "extensions: [siderolabs/nvidia-container-toolkit-lts, siderolabs/nonfree-kmod-nvidia-lts]";
const NVIDIA_MODULE = "{ apiVersion: v1alpha1, kind: KernelModuleConfig, name: nvidia }";
const volume = (kind: string, match: string) =>
  `{ apiVersion: v1alpha1, kind: ${kind}, name: media, provisioning: { diskSelector: { match: "${match}" }, minSize: 15GiB } }`;
const ephemeral = (fields: string) =>
  `{ apiVersion: v1alpha1, kind: VolumeConfig, name: EPHEMERAL, provisioning: { ${fields} } }`;
const onWorker = (...patches: string[]) => ({ workers: `patches: [${patches.join()}]` });
const ON_SYSTEM_DISK = volume("UserVolumeConfig", "system_disk");

describe("CPU types", () => {
  it.each<[Additions, RegExp]>([
    [{ workers: "cpuType: qemu64" }, /^error: on attic-worker-1, the CPU type qemu64 lacks x86-64-v2/],
    [{ workers: "cpuType: opteron_G3" }, /^error: .*lacks x86-64-v2/],
    [{ workers: "cpuType: Host" }, /^error: .*did you mean host\?/],
    [{ workers: "cpuType: host, proxmox: { args: '-cpu kvm64,+aes' }" }, /^error: .*kvm64 lacks/],
  ])("reports %j", (additions, expected) => {
    expect(listMistakes(additions)).toEqual([expect.stringMatching(expected)]);
  });

  it.each<Additions>([
    { workers: "cpuType: Opteron_G4" },
    { workers: "cpuType: custom-kvm64" },
    {
      workers:
        "cpuType: kvm64, proxmox: { args: '-cpu kvm64,+cx16,+lahf_lm,+popcnt,+sse3,+ssse3,+sse4.1,+sse4.2' }",
    },
  ])("accepts %j", (additions) => {
    expect(listMistakes(additions)).toEqual([]);
  });
});

describe("extensions", () => {
  it.each<[Additions, RegExp]>([
    [
      { workers: "extensions: [siderolabs/nut-client]" },
      /^warning: on attic-worker-1, siderolabs\/nut-client waits for its configuration/,
    ],
    [
      { talos: "extensions: [siderolabs/netbird]", ...onWorker(serviceConfig("netbird")) },
      /^warning: on attic-cp-1 and 2 more/,
    ],
    [{ talos: "extensions: [siderolabs/newt]", patches: serviceConfig("ext-newt") }, /with name: newt/],
    [{ talos: "version: v1.13.9, extensions: [siderolabs/multipath-tools]" }, /with name: multipathd/],
    [{ workers: "extensions: [siderolabs/zfs]" }, /waits for the kernel module zfs/],
    [
      { workers: "extensions: [siderolabs/nvidia-container-toolkit-production]" },
      /waits for the nvidia driver/,
    ],
    [{ workers: `${NVIDIA}, pci: [{ mapping: gpu }]` }, /waits for the kernel module nvidia/],
    [{ workers: NVIDIA, patches: NVIDIA_MODULE }, /waits for a GPU/],
  ])("reports %j", (additions, expected) => {
    expect(listMistakes(additions)).toEqual([expect.stringMatching(expected)]);
  });

  it.each<Additions>([
    {
      workers: "extensions: [siderolabs/nut-client, siderolabs/iscsi-tools]",
      patches: serviceConfig("nut-client"),
    },
    { workers: `${NVIDIA}, pci: [{ mapping: gpu }]`, patches: NVIDIA_MODULE },
    {
      workers: "extensions: [siderolabs/zfs]",
      patches: "{ machine: { kernel: { modules: [{ name: zfs }] } } }",
    },
  ])("accepts %j", (additions) => {
    expect(listMistakes(additions)).toEqual([]);
  });
});

describe("files", () => {
  it.each<[Additions, RegExp]>([
    [
      files("op: create, path: /etc/cri/conf.d/30-spegel.part"),
      /^error: .*only below \/var .*20-customization\.part$/,
    ],
    [files("op: create, path: /various/a"), /^error: .*only below \/var/],
    [files("op: create, path: /var/../opt/a"), /^error: .*only below \/var/],
    [files("op: Create, path: /var/a"), /^error: .*its op is not/],
    [files("op: overwrite, path: /var/a"), /^warning: .*overwrite needs a file that exists/],
    [
      { patches: "[{ op: add, path: /machine/files/-, value: { op: create, path: /opt/a } }]" },
      /^error: .*\/opt\/a/,
    ],
  ])("reports %j", (additions, expected) => {
    expect(listMistakes(additions)).toEqual([expect.stringMatching(expected)]);
  });

  it.each<Additions>([
    files("op: overwrite, path: /etc/nfsmount.conf", "op: create, path: /etc/kubernetes/manifests/a.yaml"),
    files("op: create, path: /var/a", "op: append, path: /var/a"),
    {
      patches: `${files("op: create, path: /opt/a").patches}, ${files("path: /opt/a, $patch: delete").patches}`,
    },
  ])("accepts %j", (additions) => {
    expect(listMistakes(additions)).toEqual([]);
  });
});

const pod = (script: string) => `{ spec: { containers: [{ args: [-c, ${JSON.stringify(script)}] }] } }`;
const inMachine = (script: string, version: string) => ({
  talos: `version: ${version}`,
  kubernetes: "v1.34.1",
  patches: `{ machine: { pods: [${pod(script)}] } }`,
});

describe("static pods", () => {
  it.each<Additions>([
    inMachine("\ndate\n", "v1.12.6"),
    inMachine(" date\nuptime\n", "v1.14.1"),
    inMachine("\n\tdate\n", "v1.13.9"),
    {
      patches: `{ apiVersion: v1alpha1, kind: KubeStaticPodConfig, name: a, pod: ${pod("\tdate\nuptime")} }`,
    },
  ])("reports %j", (additions) => {
    expect(listMistakes(additions)).toEqual([
      expect.stringMatching(/^warning: spec\.containers\[0\]\.args\[1\] of a static pod starts with white/),
    ]);
  });

  it.each([
    inMachine("date\n uptime\n", "v1.12.6"),
    inMachine(" date", "v1.12.6"),
    inMachine("\ndate\n", "v1.13.9"),
    { patches: '{ machine: { pods: [{ metadata: { annotations: { note: " a\\nb" } } }] } }' },
  ])("accepts %j", (additions) => {
    expect(listMistakes(additions)).toEqual([]);
  });
});

describe("volumes", () => {
  it.each<[Additions, RegExp]>([
    [
      onWorker(volume("SwapVolumeConfig", "system_disk && disk.size > 0u")),
      /^warning: .*media gets no room .*EPHEMERAL fills it/,
    ],
    [
      onWorker(volume("RawVolumeConfig", "disk.transport == 'virtio'"), ephemeral("grow: false")),
      /EPHEMERAL fills it/,
    ],
    [onWorker(ON_SYSTEM_DISK, ephemeral("maxSize: 30GiB")), /exceed its 40GiB/],
    [onWorker(ON_SYSTEM_DISK, ephemeral("maxSize: 80%")), /exceed its 40GiB/],
    [onWorker(ON_SYSTEM_DISK, ephemeral("maxSize: -10GiB")), /exceed its 40GiB/],
  ])("reports %j", (additions, expected) => {
    expect(listMistakes(additions)).toEqual([expect.stringMatching(expected)]);
  });

  it.each<Additions>([
    onWorker(ON_SYSTEM_DISK, ephemeral("maxSize: 20GB")),
    onWorker(ON_SYSTEM_DISK, ephemeral("maxSize: -50%")),
    onWorker(ON_SYSTEM_DISK, ephemeral("diskSelector: { match: '!system_disk' }")),
    {
      workers: `disks: [{ size: 50GiB }], patches: [${volume("UserVolumeConfig", "disk.size > 45u * GiB")}]`,
    },
  ])("accepts %j", (additions) => {
    expect(listMistakes(additions)).toEqual([]);
  });
});
