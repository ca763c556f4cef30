import { readFile, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { writeFileAtomic } from "../../support/write-file.ts";
import { bind, type InitChange, type Mount, tmpfs } from "./oci-spec.ts";

/*
 * What a machine needs besides Talos' own root file system, because it is a container. It lives in files of the machine's
 * boot folder that are bound into place; the shared root file system is not touched.
 *
 * Talos, the kubelet and Cilium write kernel settings that belong to the whole host. Before Talos starts, a plain file is mounted
 * over each of them in the machine's /proc.
 *
 * A wrapper of runc changes the bundles of some containers:
 * - The kubelet gets the machine's /proc, with those files, instead of a new one.
 * - The kubelet gets all mounts below /sys, and no way back. Talos binds only the top one there, which on a host with
 *   cgroup v1 has no controllers in it; and where its mounts reach the node again, they double with every restart.
 * - Privileged pods get a new, writable /proc. Cilium's settings are read-only there.
 * - Cilium's pods run with the Proxmox values: their /sys/fs/cgroup is the machine's cgroup v2 on every host, and they
 *   do without CAP_SYS_RESOURCE where the host lacks it.
 * - Without CAP_SYS_RESOURCE the kernel refuses to lower an oom_score_adj, and runc gives up over that: a negative score
 *   becomes 0.
 * - Talos' own containers and the pods of kube-system get the machine's settings of Go's runtime. Other pods do not.
 *
 * machined gives up over a negative score, too, unless it believes itself in a user namespace, which it reads from
 * /proc/self/uid_map: so the map of a user namespace is mounted over init's own.
 */

const UID_MAP = "/.castle-uid-map";
/**
 * The real runc is mounted with its whole folder. runc copies itself through an overlay of its folder, where a
 * bind-mounted file would appear as the empty file beneath it.
 */
export const REAL_RUNC_FOLDER = "/.castle-runc";

/** One id less than the map of the initial user namespace. */
const USER_NAMESPACE_MAP = "         0          0 4294967294\n";

/**
 * Only a restart of the host undoes the second. Cilium's host-wide settings in net.core, such as bpf_jit_enable, do not
 * exist in a machine's network namespace.
 */
const CILIUM_SYSCTLS = ["kernel/timer_migration", "kernel/unprivileged_bpf_disabled"];

/** What Talos (KernelParamDefaultsController), the kubelet (setupKernelTunables) and Cilium write outside /proc/sys/net. */
const PRIVATE_SYSCTLS = [
  "fs/aio-max-nr",
  "fs/inotify/max_user_instances",
  "kernel/keys/root_maxbytes",
  "kernel/keys/root_maxkeys",
  "kernel/panic",
  "kernel/panic_on_oops",
  "kernel/pid_max",
  "vm/overcommit_memory",
  "vm/panic_on_oom",
  ...CILIUM_SYSCTLS,
];
const SYSCTL_FOLDER = "/.castle-sysctls";
const COVER_SYSCTLS = `for key in ${PRIVATE_SYSCTLS.join(" ")}; do
  test -e /proc/sys/$key || continue
  copy=${SYSCTL_FOLDER}/\${key##*/}
  sed -n p /proc/sys/$key >$copy
  mount --bind $copy /proc/sys/$key
done`;
/** Linux lets a pod in a user namespace mount /proc only if the machine has one in which nothing is covered. */
const UNCOVERED_PROC: Mount = { destination: "/.castle-proc", type: "proc", source: "proc" };

/** Cilium attaches programs to all sockets of the cgroup that is mounted here. */
const CILIUM_CGROUP = "/run/cilium/cgroupv2";
/**
 * Only the host's root has no cgroup.type. A machine is in the root if the host has only cgroup v1. Then the tmpfs beneath
 * keeps Cilium from mounting it.
 */
const MOUNT_CGROUP = `mount -t cgroup2 none ${CILIUM_CGROUP}
test -e ${CILIUM_CGROUP}/cgroup.type || umount ${CILIUM_CGROUP}`;

/** The path of the cgroup is relative in Talos 1.14. */
const KUBELET_PROC = String.raw`/"cgroupsPath":"([^"]*\/)?podruntime\/kubelet"/ s#"type":"proc","source":"proc","options":\[#"type":"bind","source":"/proc","options":["rbind","rslave",#`;
const KUBELET_MOUNTS = String.raw`s#("source":"/sys(/fs/cgroup)?","options":\[)"r?bind"(,"r(shared|slave)")?#\1"rbind","rslave"#g`;
const NO_NEGATIVE_SCORE = String.raw`s/"oomScoreAdj": *-[0-9]+/"oomScoreAdj":0/`;

/** The annotation that containerd gives the containers of pods, up to its value. */
const POD_NAMESPACE = '"io.kubernetes.cri.sandbox-namespace":';

const READ_ONLY_PATHS = JSON.stringify(CILIUM_SYSCTLS.map((key) => `/proc/sys/${key}`));
/** Other pods have all of /proc/sys read-only, or a user namespace. */
const PRIVILEGED_PROC = String.raw`/${POD_NAMESPACE}/ { /"(readonlyPaths|uidMappings)":/! s#"linux":\{#&"readonlyPaths":${READ_ONLY_PATHS},#; }`;

const CILIUM_POD = '/"io.kubernetes.cri.sandbox-name":"cilium-/';
const CILIUM_MOUNT = `${CILIUM_POD} s#"source":"/sys/fs/cgroup"#"source":"${CILIUM_CGROUP}"#`;
const DROP_CAPABILITY = 's/,"CAP_SYS_RESOURCE"|"CAP_SYS_RESOURCE",?//g';
const CILIUM_CAPABILITIES = `${CILIUM_POD} ${DROP_CAPABILITY}`;
/** containerd describes the processes of hooks and probes from its own copy of the bundle. */
const EXEC_CAPABILITIES = `--process) sed -i -E '${DROP_CAPABILITY}' "$argument" ;;`;

/** Before a container's own variables, so that those win. */
function prependEnvironment(environment: readonly string[]): readonly string[] {
  if (environment.length === 0) return [];
  const prepend = String.raw`s/"env":\["/"env":[${environment.map((entry) => `"${entry}",`).join("")}"/`;
  return [`/${POD_NAMESPACE}/! ${prepend}`, `/${POD_NAMESPACE}"kube-system"/ ${prepend}`];
}

/** @param environment NAME=VALUE of letters and digits, for the containers of Talos and Kubernetes */
export function runcWrapper(capabilities: readonly string[], environment: readonly string[] = []): string {
  const changes = [
    CILIUM_MOUNT,
    KUBELET_PROC,
    KUBELET_MOUNTS,
    PRIVILEGED_PROC,
    ...(capabilities.includes(CAPABILITY) ? [] : [NO_NEGATIVE_SCORE, CILIUM_CAPABILITIES]),
    ...prependEnvironment(environment),
  ];
  return `#!/bin/sh
previous=
for argument; do
  case "$previous" in
  --bundle | -b) sed -i -E '${changes.join("; ")}' "$argument/config.json" ;;
  ${capabilities.includes(CAPABILITY) ? "" : EXEC_CAPABILITIES}
  esac
  previous=$argument
done
exec ${REAL_RUNC_FOLDER}/runc "$@"
`;
}

const CAPABILITY = "CAP_SYS_RESOURCE";

/** Folders of a node's root file system that may hold its runc, as the Talos PATH orders them. */
const RUNC_FOLDERS = ["usr/bin", "usr/sbin", "usr/local/bin", "usr/local/sbin", "bin", "sbin"] as const;

/** Writes the files to the boot folder and returns the resulting changes. */
export async function prepareInit(
  boot: string,
  rootfs: string,
  capabilities: readonly string[],
  environment: readonly string[] = [],
): Promise<InitChange> {
  const wrapper = join(boot, "runc");
  const runc = await firstFile(
    RUNC_FOLDERS.map((folder) => join(folder, "runc")),
    rootfs,
  );
  if (runc !== undefined) await writeFileAtomic(wrapper, runcWrapper(capabilities, environment), 0o755);
  const mounts =
    runc === undefined
      ? []
      : [bind(join(rootfs, dirname(runc)), REAL_RUNC_FOLDER, "ro"), bind(wrapper, `/${runc}`, "ro")];
  const commands = [COVER_SYSCTLS, MOUNT_CGROUP];
  if (!capabilities.includes(CAPABILITY)) {
    const map = join(boot, "uid-map");
    await writeFileAtomic(map, USER_NAMESPACE_MAP, 0o644);
    mounts.push(bind(map, UID_MAP, "ro"));
    commands.push(`mount --bind ${UID_MAP} /proc/1/uid_map`);
  }
  return {
    args: ["/bin/sh", "-ec", [...commands, "exec /usr/sbin/init"].join("\n")],
    mounts: [...mounts, tmpfs(SYSCTL_FOLDER), tmpfs(CILIUM_CGROUP), UNCOVERED_PROC],
  };
}

/** False for a machine that an earlier castle has started. */
export async function confinesCilium(boot: string): Promise<boolean> {
  return (await readFile(join(boot, "config.json"), "utf8").catch(() => "")).includes(CILIUM_CGROUP);
}

async function firstFile(paths: readonly string[], root: string): Promise<string | undefined> {
  for (const path of paths) if ((await stat(join(root, path)).catch(() => undefined))?.isFile()) return path;
  return undefined;
}
