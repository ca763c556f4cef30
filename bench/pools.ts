import { mkdtemp, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { stringify } from "yaml";
import { run } from "../src/support/run.ts";
import { median } from "./median.ts";
import type { Bench, Measurement, Section } from "./section.ts";

const MAX_RATIO = 10;
const SMALL = { workers: { count: 2, from: "10.0.1.1" } };
const LARGE = {
  pools: Object.fromEntries([10, 10, 9, 9, 9].map((count, index) => [`p${index}`, buildPool(count, index)])),
};

/** Three control planes with 47 workers in five different pools, beside three with two plain workers. */
export const poolsSection: Section = {
  name: "pools",
  title: "50 nodes in five pools",
  measure: async (bench) => [...(await compare(bench, "validate")), ...(await compare(bench, "render"))],
};

function buildPool(count: number, index: number) {
  return {
    count,
    from: `10.0.${index + 1}.1`,
    disks: [{ size: "100GiB" }],
    nics: [
      { vlan: 40, addresses: Array.from({ length: count }, (_, node) => `10.40.${index}.${node + 1}/16`) },
    ],
    labels: { pool: `p${index}` },
    taints: [`pool=p${index}:PreferNoSchedule`],
    patches: [{ apiVersion: "v1alpha1", kind: "KubeletConfig", config: { maxPods: 120 + index } }],
  };
}

async function compare(bench: Bench, command: string): Promise<readonly Measurement[]> {
  const small: number[] = [];
  const large: number[] = [];
  for (let count = 0; count < bench.runs; count += 1) {
    small.push(await timeCommand(bench, command, SMALL));
    large.push(await timeCommand(bench, command, LARGE));
  }
  const ratio = median(large) / median(small);
  const wanted = `${ratio.toFixed(1)} times; at most ${MAX_RATIO}`;
  if (ratio > MAX_RATIO) throw new Error(`castle ${command} of 50 nodes against 5: ${wanted}`);
  return [
    { what: `${command}, 5 nodes`, unit: "ms", values: small },
    { what: `${command}, 50 nodes`, unit: "ms", values: large, wanted },
  ];
}

/** Runs in a new folder, so that no earlier run has left configurations. */
async function timeCommand(
  { installation, folder, store, signal }: Bench,
  command: string,
  nodes: object,
): Promise<number> {
  // Without talosctl, validate would skip most of its work.
  await store.resolve("talosctl");
  const cwd = await mkdtemp(join(folder, command));
  const spec = {
    castle: "bench",
    hypervisor: { proxmox: { endpoint: "https://127.0.0.1:1", nodes: ["pve1", "pve2", "pve3"] } },
    network: { cidr: "10.0.0.0/16", gateway: "10.0.0.1", vip: "10.0.0.10" },
    nodes: { controlPlanes: { count: 3, from: "10.0.0.11" }, ...nodes },
  };
  await writeFile(join(cwd, "castle.yaml"), stringify(spec));
  const begin = performance.now();
  await run(process.execPath, [join(installation, "bin/castle.js"), command], {
    cwd,
    env: { XDG_CONFIG_HOME: folder },
    signal,
  });
  return performance.now() - begin;
}
