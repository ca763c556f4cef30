import { chmod, mkdir, readdir, rename, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { stringify } from "yaml";
import { z } from "zod";
import { seedRegistry } from "../src/lab/lan/registry-seed.ts";
import { REAL_RUNC_FOLDER, runcWrapper } from "../src/lab/machine/init-change.ts";
import { readHostLimits } from "../src/lab/machine/host.ts";
import type { PartsStore } from "../src/parts/store.ts";
import type { Castle, MachinePatch } from "../src/spec/castle.ts";
import { run } from "../src/support/run.ts";
import { configContract } from "../src/clients/talos/config.ts";
import { labEnvironment } from "../src/clients/talos/node-environment.ts";
import { buildPatches } from "../src/clients/talos/patches.ts";

export interface HandPlace {
  /** Folder of the unchanged scripts. */
  readonly scripts: string;
  /** Their $HAND. */
  readonly folder: string;
  /** Folder with runc and kubectl, the product's own, first on PATH. */
  readonly programs: string;
  readonly registry: string;
  readonly signal: AbortSignal;
}

export interface HandOptions {
  readonly store: PartsStore;
  readonly castle: Castle;
  readonly scripts: string;
  readonly folder: string;
  readonly signal: AbortSignal;
}

/** Gives the scripts what castle has: the same parts, images and settings of the nodes. */
export async function prepareHandPlace({
  store,
  castle,
  scripts,
  folder,
  signal,
}: HandOptions): Promise<HandPlace> {
  const programs = join(folder, "bin");
  await mkdir(programs, { recursive: true });
  await symlink(await store.resolve("talosctl"), join(folder, "talosctl"));
  for (const name of ["runc", "kubectl"]) await symlink(await store.resolve(name), join(programs, name));
  await copyRootfs(await store.resolve("node-rootfs"), join(folder, "rootfs"));
  const images = (await store.images()).map((image) => ({
    ...image,
    repository: image.repository.slice(image.repository.indexOf("/") + 1),
  }));
  await seedRegistry(join(folder, "registry"), images);
  await writeConfigs(castle, folder, signal);
  return { scripts, folder, programs, registry: await store.resolve("registry"), signal };
}

/**
 * Hard links, because the scripts only read it. castle puts a wrapper over its machines' runc; the scripts expect it in the
 * root file system.
 */
async function copyRootfs(from: string, to: string): Promise<void> {
  await run("cp", ["-al", from, to]).catch(() => run("cp", ["-a", "--reflink=auto", from, to]));
  const runc = join(to, "usr/bin/runc");
  const real = join(to, REAL_RUNC_FOLDER);
  await mkdir(real);
  await rename(runc, join(real, "runc"));
  await writeFile(runc, runcWrapper((await readHostLimits()).capabilities), { mode: 0o755 });
  await chmod(runc, 0o755);
}

/** One configuration a role, as the scripts want it; addresses and names come from the container. */
async function writeConfigs(castle: Castle, folder: string, signal: AbortSignal): Promise<void> {
  const cfg = join(folder, "cfg");
  const environment = labEnvironment({
    registry: "http://192.168.1.1:5000",
    discovery: "http://192.168.1.1:3000",
  });
  const role = async (name: "controlplane" | "worker") => {
    const node = castle.nodes.find((candidate) => candidate.role === name);
    if (node === undefined) throw new Error(`the benchmark cluster has no ${name}`);
    const [ours] = buildPatches(castle, node, environment);
    const file = join(folder, `${name}.patch.yaml`);
    await writeFile(file, stringify(toScriptPatch(ours ?? {}, castle, name)), { mode: 0o600 });
    return file;
  };
  const talosctl = join(folder, "talosctl");
  const args = ["gen", "config", castle.name, `https://${castle.network.vip}:6443`, `--output=${cfg}`];
  const versions = [
    `--talos-version=${configContract(castle.talos.version)}`,
    `--kubernetes-version=${castle.kubernetes.version.replace(/^v/, "")}`,
  ];
  const plain = ["--with-docs=false", "--with-examples=false"];
  const control = `--config-patch-control-plane=@${await role("controlplane")}`;
  const worker = `--config-patch-worker=@${await role("worker")}`;
  await run(talosctl, [...args, ...versions, ...plain, control, worker], { signal });
  if (!(await readdir(cfg)).includes("controlplane.yaml"))
    throw new Error("talosctl wrote no configurations");
}

const section = z.record(z.string(), z.unknown());
const sections = z.object({ machine: section, cluster: section });

/**
 * Without what differs from node to node: a node's own address is any of the network's but the VIP. And without discovery:
 * the scripts' LAN has no such service.
 */
function toScriptPatch(patch: unknown, { network }: Castle, role: string): MachinePatch {
  const { machine, cluster } = sections.parse(patch);
  const vip = { interfaces: [{ interface: "eth0", vip: { ip: network.vip } }] };
  const own = [network.cidr, `!${network.vip}/32`];
  return {
    machine: {
      ...machine,
      network: role === "controlplane" ? vip : {},
      kubelet: { ...section.parse(machine["kubelet"]), nodeIP: { validSubnets: own } },
    },
    cluster: {
      ...cluster,
      discovery: { enabled: false },
      ...(role === "controlplane"
        ? { etcd: { ...section.parse(cluster["etcd"]), advertisedSubnets: own } }
        : {}),
    },
  };
}
