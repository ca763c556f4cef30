import { posix } from "node:path";
import { getAt, getList, listLeaves } from "../config-tree.ts";
import { GUEST_AGENT, isContainer } from "../driver.ts";
import { formatPath } from "../problem.ts";
import { minorOf } from "../versions.ts";
import type { Mistake, Subject } from "./mistake.ts";
import { listDocuments } from "./node-config.ts";

/** QEMU's models that lack SSE4.2 or another part of x86-64-v2. */
const OLD_CPU =
  /^(?:486|athlon|conroe|core2?duo|(?:kvm|qemu)(?:32|64)|n270|opteron_g[1-3]|penryn|pentium[23]?|phenom|x86-64)(?:-v1)?$/i;
/** Proxmox knows its types only in this letter case. */
const COMMON_CPUS =
  `host max x86-64-v2 x86-64-v2-AES x86-64-v3 x86-64-v4 Nehalem Westmere SandyBridge IvyBridge Haswell
  Broadwell Skylake-Client Skylake-Server EPYC EPYC-Rome EPYC-Milan`.split(/\s+/);

export function checkCpu({ castle, node }: Subject): readonly Mistake[] {
  if (isContainer(castle, node)) return [];
  const { cpuType = "", proxmox: { args } = {} } = node;
  const paths = (...keys: string[]) =>
    [["overrides", node.name], ["pools", node.pool], [node.pool]].map((owner) => [
      "nodes",
      ...owner,
      ...keys,
    ]);
  const found = { id: "cpu-type", isCertain: true, paths: paths("cpuType") };
  const meant = COMMON_CPUS.find((type) => type !== cpuType && type.toLowerCase() === cpuType.toLowerCase());
  if (meant !== undefined)
    return [{ ...found, message: `Proxmox has no CPU type ${cpuType}`, hint: `did you mean ${meant}?` }];
  // QEMU takes the last -cpu. Before Proxmox had x86-64-v2, this was the way to add the missing instructions.
  const own = typeof args === "string" ? /.*-cpu\s+['"]?([^\s'"]+)/.exec(args)?.[1] : undefined;
  const [model = "", ...flags] = (own ?? cpuType).split(",");
  if (!OLD_CPU.test(model) || flags.some((flag) => /sse4[._-]2/.test(flag))) return [];
  return [
    {
      ...found,
      message: `the CPU type ${model} lacks x86-64-v2, without which Talos does not boot`,
      hint: "use x86-64-v2-AES, the default, or host",
      ...(own !== undefined && { paths: paths("proxmox", "args") }),
    },
  ];
}

/** The extensions whose service has their name and waits for its configuration. Source: github.com/siderolabs/extensions. */
const CONFIGURED = /^(?:bird2|cloudflared|lldpd|nebula|netbird|newt|nut-client|tailscale|zerotier)$/;
const LAST_MULTIPATH_CONFIG_MINOR = 13;
const NVIDIA_SERVICE = /^nvidia-(?:container-toolkit|fabricmanager)/;
const NVIDIA_DRIVER = /\/(?:nonfree-kmod-nvidia|nvidia-open-gpu-kernel-modules)/;

export function checkExtensions(subject: Subject): readonly Mistake[] {
  if (isContainer(subject.castle, subject.node)) return [];
  return subject.node.extensions.flatMap((extension) => {
    const [awaited, hint] = findAwaited(subject, extension.replace(/^siderolabs\//, "")) ?? [];
    if (hint === undefined) return [];
    return {
      id: "extension-waits",
      message: `${extension} waits for ${awaited}, so Talos never finishes booting and restarts every 70 minutes`,
      hint: `${hint}, or remove the extension`,
    };
  });
}

function findAwaited({ castle, node, config }: Subject, name: string): readonly [string, string] | undefined {
  const hasMultipathConfig =
    name === "multipath-tools" && minorOf(castle.talos.version) <= LAST_MULTIPATH_CONFIG_MINOR;
  if (CONFIGURED.test(name) || hasMultipathConfig) {
    const service = hasMultipathConfig ? "multipathd" : name;
    return listDocuments(config, "ExtensionServiceConfig").some((document) => document["name"] === service)
      ? undefined
      : ["its configuration", `add a patch of the kind ExtensionServiceConfig with name: ${service}`];
  }
  const isNewVm = (node.metal ?? node.adopted) === undefined;
  if (name === "hyperv-guest-agent" && isNewVm) return ["Hyper-V", `use ${GUEST_AGENT}`];
  const isNvidia = NVIDIA_SERVICE.test(name);
  if (!isNvidia && name !== "zfs") return undefined;
  if (isNvidia && !node.extensions.some((other) => NVIDIA_DRIVER.test(other)))
    return [
      "the nvidia driver",
      "add the nvidia-open-gpu-kernel-modules or nonfree-kmod-nvidia extension of the same branch",
    ];
  const module = isNvidia ? "nvidia" : name;
  const modules = [
    ...getList(config.v1alpha1, "machine.kernel.modules"),
    ...listDocuments(config, "KernelModuleConfig"),
  ];
  // The modules nvidia_uvm and nvidia_drm load nvidia.
  if (!modules.some((one) => String(getAt(one, "name")).startsWith(module)))
    return [`the kernel module ${module}`, `add { name: ${module} } to machine.kernel.modules in a patch`];
  const hasGpu = node.pci.length > 0 || !isNewVm;
  return isNvidia && !hasGpu
    ? ["a GPU", "pass one through with pci, and list the extension only for that pool"]
    : undefined;
}

export const CRI_CUSTOMIZATION = "/etc/cri/conf.d/20-customization.part";
const STATIC_PODS = "/etc/kubernetes/manifests";

/** Talos writes machine.files while it boots, and its validator does not check them. */
export function checkFiles({ config, node, quote }: Subject): readonly Mistake[] {
  const created = new Set<string>();
  // Outside these folders, a new machine has no files that a patch could change.
  const ofImage = node.extensions.some((name) => name !== GUEST_AGENT)
    ? /^\/(?:etc|usr|lib)\//
    : /^\/(?:etc|usr(?!\/local)|lib)\//;
  return getList(config.v1alpha1, "machine.files").flatMap((file) => {
    const [op, written] = [getAt(file, "op"), getAt(file, "path")];
    if (typeof written !== "string") return [];
    const path = posix.join("/", written);
    const report = (reason: string, hint: string, isCertain = true) => ({
      id: "file-not-writable",
      message: `Talos stops booting when it cannot write ${quote(written)}: ${reason}`,
      hint,
      isCertain,
      words: ["files", "path", written],
    });
    if (op === "overwrite" || op === "append")
      return ofImage.test(path) || created.has(path) || node.adopted !== undefined
        ? []
        : report(
            `${op} needs a file that exists, and a new machine lacks this one`,
            "use op: create and a path below /var",
            false,
          );
    if (op !== "create") return report("its op is not create, overwrite or append", "set op to one of them");
    created.add(path);
    return path.startsWith("/var/") || path === CRI_CUSTOMIZATION || posix.dirname(path) === STATIC_PODS
      ? []
      : report(
          "it creates files only below /var",
          path.startsWith("/etc/cri/")
            ? `put containerd's settings in ${CRI_CUSTOMIZATION}`
            : "use a path below /var, or op: overwrite for a file that Talos already has",
        );
  });
}

const LAST_LINE_BREAK_MINOR = 12;

/** Talos serves all static pods in one YAML list, and its YAML library can indent these strings incorrectly. */
export function checkStaticPods({ castle, config, quote }: Subject): readonly Mistake[] {
  const startInList = minorOf(castle.talos.version) <= LAST_LINE_BREAK_MINOR ? /^\s/ : /^(?: |\n*\t)/;
  const documents = listDocuments(config, "KubeStaticPodConfig").map(({ pod }) => pod);
  return listLeaves([...getList(config.v1alpha1, "machine.pods"), ...documents])
    .map(({ path, value }) => ({ keys: path.slice(1), text: String(value) }))
    .filter(({ keys, text }) => {
      const start = keys.some((key) => typeof key === "number") ? startInList : /^\n*\t/;
      return text.includes("\n") && start.test(text);
    })
    .map(({ keys, text }) => ({
      id: "static-pod-text",
      message: `${formatPath(keys.map((key) => (typeof key === "number" ? key : quote(key))))} of a static pod starts with white space and has several lines, so the kubelet may reject all static pods of the node`,
      hint: "remove the white space at its start",
      words: ["pod", text],
    }));
}
