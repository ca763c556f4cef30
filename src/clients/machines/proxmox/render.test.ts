import { readFile } from "node:fs/promises";
import { describe, expect, it } from "vitest";
import { listCommonVolumes, withExtensions } from "../../../../test/contract/infra-castle.ts";
import type { Castle } from "../../../spec/castle.ts";
import { parseSpec } from "../../../spec/parse.ts";
import { Secret } from "../../../support/secret.ts";
import type { ProxmoxConnection } from "./connection.ts";
import { render } from "./render.ts";

const TOKEN = "castle@pve!render=11111111-2222-3333-4444-555555555555";

async function example(name: "lab" | "rack"): Promise<Castle> {
  const file = new URL(`../../../../examples/${name}/castle.yaml`, import.meta.url);
  const parsed = parseSpec(await readFile(file, "utf8"), file.pathname);
  if ("problems" in parsed) throw new Error(`the ${name} example has problems`);
  return parsed.castle;
}

function connectionOf(castle: Castle): ProxmoxConnection {
  const { hosts, datastore, imageDatastore, bridge } = castle.hypervisor;
  const endpoint =
    castle.hypervisor.kind === "proxmox" ? castle.hypervisor.endpoint : "https://127.0.0.1:8006";
  const trust = { kind: "system" } as const;
  return { endpoint, token: new Secret(TOKEN), trust, hosts, datastore, imageDatastore, bridge };
}

describe("render", () => {
  it.each(["lab", "rack"] as const)("matches the golden file for the %s example", async (name) => {
    const castle = await example(name);
    const file = new URL(`./golden/${name}.tf.json.golden`, import.meta.url).pathname;
    await expect(render(castle, connectionOf(castle))).toMatchFileSnapshot(file);
  });

  it("does not include the token", async () => {
    const castle = await example("rack");
    expect(render(castle, connectionOf(castle))).not.toContain("11111111");
  });

  it("keeps the name of an image that an earlier version of castle stored", async () => {
    const castle = await example("lab");
    const connection = connectionOf(castle);
    const [usual, earlier] = listCommonVolumes(castle);
    const names = (stored: readonly string[]) =>
      [...render(castle, connection, new Set(stored)).matchAll(/"file_name": "(?:.*)\.(\w+)"/g)].map(
        ([, ending]) => ending,
      );
    expect(names([`pve2/${earlier}`])).toEqual(["qcow2", "raw", "qcow2"]);
    expect(names([`pve2/${earlier}`, `pve2/${usual}`])).toEqual(["qcow2", "qcow2", "qcow2"]);
  });

  it("does not depend on the order of the nodes", async () => {
    const castle = await example("lab");
    const reversed = { ...castle, nodes: castle.nodes.toReversed() };
    expect(render(reversed, connectionOf(castle))).toBe(render(castle, connectionOf(castle)));
  });

  it("tags every machine with the cluster's name", async () => {
    const castle = await example("lab");
    const text = render(castle, connectionOf(castle));
    expect(text.match(/"castle-fortress"/g)).toHaveLength(castle.nodes.length);
  });

  it("puts the cards on the network's VLAN", async () => {
    const castle = await example("rack");
    const tagged = { ...castle, network: { ...castle.network, vlan: 42 } };
    expect(render(tagged, connectionOf(castle))).toContain('"vlan_id": 42');
    expect(render(castle, connectionOf(castle))).toContain('"vlan_id": null');
  });

  it("enables the guest agent only if its extension is installed", async () => {
    const proxmox = await example("rack");
    const bare = withExtensions(proxmox, []);
    expect(render(proxmox, connectionOf(proxmox))).toContain('"agent"');
    expect(render(bare, connectionOf(proxmox))).not.toContain('"agent"');
  });
});
