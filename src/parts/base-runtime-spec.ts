import { talosComponents, type TalosRelease } from "../support/versions.ts";

const capabilities = [
  "CAP_CHOWN",
  "CAP_DAC_OVERRIDE",
  "CAP_FSETID",
  "CAP_FOWNER",
  "CAP_MKNOD",
  "CAP_NET_RAW",
  "CAP_SETGID",
  "CAP_SETUID",
  "CAP_SETFCAP",
  "CAP_SETPCAP",
  "CAP_NET_BIND_SERVICE",
  "CAP_SYS_CHROOT",
  "CAP_KILL",
  "CAP_AUDIT_WRITE",
];
const separate = ["nosuid", "noexec", "nodev"];
const small = ["nosuid", "strictatime", "mode=755", "size=65536k"];

/**
 * The base runtime spec for a node's containers, byte for byte as Talos writes it. Talos starts containerd without
 * waiting for this file. If containerd finds it empty, it keeps running without its Kubernetes plugin and the node
 * never registers. So the file is created before the node starts, and Talos, which writes only changed files, does not
 * touch it.
 */
export function renderBaseRuntimeSpec(talos: TalosRelease): string {
  return JSON.stringify({ ociVersion: talosComponents[talos].runtimeSpec, ...rest });
}

const rest = {
  process: {
    user: { uid: 0, gid: 0 },
    cwd: "/",
    capabilities: { bounding: capabilities, effective: capabilities, permitted: capabilities },
    noNewPrivileges: true,
  },
  root: { path: "rootfs" },
  mounts: [
    { destination: "/proc", type: "proc", source: "proc", options: separate },
    { destination: "/dev", type: "tmpfs", source: "tmpfs", options: small },
    {
      destination: "/dev/pts",
      type: "devpts",
      source: "devpts",
      options: ["nosuid", "noexec", "newinstance", "ptmxmode=0666", "mode=0620", "gid=5"],
    },
    {
      destination: "/dev/shm",
      type: "tmpfs",
      source: "shm",
      options: [...separate, "mode=1777", "size=65536k"],
    },
    { destination: "/dev/mqueue", type: "mqueue", source: "mqueue", options: separate },
    { destination: "/sys", type: "sysfs", source: "sysfs", options: [...separate, "ro"] },
    { destination: "/run", type: "tmpfs", source: "tmpfs", options: small },
  ],
  linux: {
    resources: { devices: [{ allow: false, access: "rwm" }] },
    cgroupsPath: "/k8s.io",
    namespaces: ["pid", "ipc", "uts", "mount", "network"].map((type) => ({ type })),
    maskedPaths: [
      "/proc/acpi",
      "/proc/asound",
      "/proc/kcore",
      "/proc/keys",
      "/proc/latency_stats",
      "/proc/timer_list",
      "/proc/timer_stats",
      "/proc/sched_debug",
      "/sys/firmware",
      "/sys/devices/virtual/powercap",
      "/proc/scsi",
    ],
    readonlyPaths: ["/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"],
  },
};
