import { exists } from "../../support/exists.ts";
import { readFile } from "node:fs/promises";
import { CastleError } from "../../support/errors/castle-error.ts";
import { run } from "../../support/run.ts";
import { assertPrivileged } from "../privileges.ts";

/** A kernel feature that machines need, usually named after its module. */
export interface KernelFeature {
  readonly module: string;
  /** Why a machine needs it, for the error's reader. */
  readonly purpose: string;
  /** True if the kernel has it now, whether loaded or built in. */
  readonly isPresent: () => Promise<boolean>;
}

/** `option` is the name in the kernel's configuration, without CONFIG_. */
export const kernelFeatures: readonly (KernelFeature & { readonly option: string })[] = [
  {
    module: "overlay",
    option: "OVERLAY_FS",
    purpose: "root file systems",
    isPresent: () => hasFileSystem("overlay"),
  },
  { module: "veth", option: "VETH", purpose: "network cards", isPresent: () => canMakeLink("veth") },
  { module: "bridge", option: "BRIDGE", purpose: "the LAN", isPresent: () => canMakeLink("bridge") },
  {
    module: "vxlan",
    option: "VXLAN",
    purpose: "the pod network",
    isPresent: () => canMakeLink("vxlan", "id", "1", "dstport", "8472"),
  },
  {
    module: "br_netfilter",
    option: "BRIDGE_NETFILTER",
    purpose: "service addresses between pods of one machine",
    isPresent: () => exists("/proc/sys/net/bridge"),
  },
  {
    module: "nf_conntrack",
    option: "NF_CONNTRACK",
    purpose: "service addresses",
    isPresent: () => exists("/proc/sys/net/netfilter/nf_conntrack_max"),
  },
  {
    module: "nf_tables",
    option: "NF_TABLES",
    purpose: "packet filters",
    isPresent: () => hasSymbol("nft_do_chain"),
  },
  {
    module: "fuse",
    option: "FUSE_FS",
    purpose: "/dev/fuse in machines",
    isPresent: () => exists("/dev/fuse"),
  },
  {
    module: "tun",
    option: "TUN",
    purpose: "/dev/net/tun in machines",
    isPresent: () => exists("/dev/net/tun"),
  },
];

/**
 * Tests each feature directly, because module lists omit built-in ones. Loads missing modules.
 * @throws CastleError lan/kernel-feature-missing, naming all that are missing; lab/not-root
 */
export async function ensureKernelFeatures(
  features: readonly KernelFeature[] = kernelFeatures,
  root = "/",
): Promise<void> {
  const missing = (await Promise.all(features.map((feature) => isMissing(feature)))).filter(
    (feature) => feature !== undefined,
  );
  if (missing.length === 0) return;
  // Without privileges, the probes fail although the kernel has the features.
  await assertPrivileged(root);
  const list = missing.map(({ module, purpose }) => `${module} (${purpose})`).join(", ");
  throw new CastleError("lan/kernel-feature-missing", {
    message: `the kernel lacks ${list}, and modprobe could not load ${missing.length === 1 ? "it" : "them"}`,
    hint: `run: modprobe -a ${missing.map(({ module }) => module).join(" ")}`,
    details: { missing: missing.map(({ module }) => module) },
  });
}

async function isMissing(feature: KernelFeature): Promise<KernelFeature | undefined> {
  if (await feature.isPresent()) return undefined;
  try {
    await run("modprobe", [feature.module], { timeout: 20_000 });
  } catch (error) {
    if (!(error instanceof CastleError)) throw error;
    return feature;
  }
  return (await feature.isPresent()) ? undefined : feature;
}

async function hasFileSystem(name: string): Promise<boolean> {
  const list = await readFile("/proc/filesystems", "utf8");
  return list.split("\n").some((line) => line.split("\t")[1] === name);
}

/** Tries it in a network namespace that lives as long as the command. */
async function canMakeLink(type: string, ...options: string[]): Promise<boolean> {
  const args = ["--net", "ip", "link", "add", "probe0", "type", type, ...options];
  const done = await run("unshare", args, { accept: [1, 2], timeout: 10_000 });
  return done.exitCode === 0;
}

/** The list is 10 MB. grep stops at the first match and does not block this process. */
async function hasSymbol(symbol: string): Promise<boolean> {
  const args = ["-qwm1", symbol, "/proc/kallsyms"];
  return (await run("grep", args, { accept: [1, 2], timeout: 10_000 })).exitCode === 0;
}
