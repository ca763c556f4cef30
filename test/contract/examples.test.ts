import { readdirSync } from "node:fs";
import { cp, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { parseAllDocuments } from "yaml";
import { z } from "zod";
import { schematicId } from "../../src/clients/talos/schematic.ts";
import { getAt } from "../../src/spec/config-tree.ts";
import { run } from "../../src/support/run.ts";
import { castle } from "../fixtures/cli-context.ts";
import { part, partsStore } from "../fixtures/parts.ts";

const EXAMPLES = join(import.meta.dirname, "../../examples");
const PROXMOX_EXAMPLES = readdirSync(EXAMPLES).filter(
  (name) => !["lab", "tour", "blog", "blog-src"].includes(name),
);
const BY_DESIGN = new Set(["single-control-plane", "quorum-on-one-host"]);
const validation = z.object({
  nodes: z.array(z.object({ name: z.string(), pool: z.string(), macs: z.array(z.string()) })).min(1),
  warnings: z.array(z.looseObject({ id: z.string() })),
});

let cwd: string;
beforeEach(async () => {
  cwd = await mkdtemp(join(tmpdir(), "castle-examples-"));
});
afterEach(() => rm(cwd, { recursive: true }));

async function runCastle(...words: readonly string[]): Promise<string> {
  const env = { HOME: cwd, CASTLE_PARTS: partsStore.objects.root, CASTLE_MIRROR: "http://127.0.0.1:1" };
  const { stdout, stderr, exit } = await castle({ cwd, env }, ...words);
  if (exit !== 0) throw new Error(stdout + stderr);
  return stdout;
}

const validate = async () => validation.parse(JSON.parse(await runCastle("validate", "-o", "json")));

it.each(PROXMOX_EXAMPLES)("examples/%s is valid, also by Talos' strict rules", async (example) => {
  await cp(join(EXAMPLES, example), cwd, { recursive: true });
  const { nodes, warnings } = await validate();
  expect(warnings.filter(({ id }) => !BY_DESIGN.has(id))).toEqual([]);
  await runCastle("render");
  const talosctl = await part("talosctl");
  for (const { name } of nodes) {
    const args = ["validate", "--strict", "--mode=cloud", `--config=rendered/${name}.yaml`];
    expect((await run(talosctl, args, { cwd })).stdout).toContain("is valid");
  }
});

const writeSpec = (pool: string, talos: string) =>
  writeFile(
    join(cwd, "castle.yaml"),
    `castle: shed
hypervisor: { proxmox: { endpoint: "https://127.0.0.1:1", nodes: [left, right] } }
network: { cidr: 10.1.0.0/24, gateway: 10.1.0.1, mtu: 1450 }
nodes:
  controlPlanes: { names: [head], from: 10.1.0.5 }
  pools:
    media: { names: [film], from: 10.1.0.9, ${pool} }
talos: { ${talos} }
`,
  );
const readRendered = (file: string) => readFile(join(cwd, "rendered", file), "utf8");
const readConfig = async (node: string): Promise<unknown> =>
  parseAllDocuments(await readRendered(`${node}.yaml`))[0]?.toJS();

describe("a Proxmox cluster with one control plane and a pool", () => {
  it("renders each setting for the nodes that it is meant for", async () => {
    await writeFile(join(cwd, "room.yaml"), "machine: { nodeLabels: { room: den } }");
    await writeSpec('nics: [{ vlan: 7, dhcp: true }], patches: ["@room.yaml"]', "kernelArgs: [quiet]");
    const { nodes } = await validate();
    expect(await runCastle("validate")).toContain("film  10.1.0.9  on right  in pool media");
    await runCastle("render");
    expect(getAt(await readConfig("head"), "machine.nodeLabels")).not.toHaveProperty("room");
    const [first, second] = (nodes[1]?.macs ?? []).map((mac) => ({ hardwareAddr: mac.toLowerCase() }));
    const film = await readConfig("film");
    expect(film).toMatchObject({
      cluster: { controlPlane: { endpoint: "https://10.1.0.5:6443" } },
      machine: {
        nodeLabels: {
          room: "den",
          "topology.kubernetes.io/region": "shed",
          "topology.kubernetes.io/zone": "right",
        },
        network: {
          hostname: "film",
          interfaces: [
            { deviceSelector: first, mtu: 1450 },
            { deviceSelector: second, dhcp: true },
          ],
        },
      },
    });
    expect(getAt(film, "machine.install.image")).toContain(schematicId([], ["quiet"]));
    expect(await readRendered("main.tf.json")).toContain('"mtu": 1450');
  });

  it("points from a patch of etcd for all nodes to the control planes' patches", async () => {
    await writeSpec("", "patches: [{ cluster: { etcd: { extraArgs: { log-level: warn } } } }]");
    await expect(validate()).rejects.toThrow("nodes.controlPlanes.patches");
  });
});
