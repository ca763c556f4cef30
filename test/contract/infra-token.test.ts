import { afterEach, describe, expect, it } from "vitest";
import { createPoolLock } from "../../src/clients/machines/proxmox/pool-lock.ts";
import { ProxmoxClient } from "../../src/clients/machines/proxmox/proxmox-client.ts";
import { preflight } from "../../src/clients/machines/proxmox/preflight.ts";
import { partOrSkip } from "../fixtures/parts.ts";
import { testCastle, withExtensions } from "./infra-castle.ts";
import { type TestProxmox, startProxmox } from "./infra-hypervisor.ts";

const provider = await partOrSkip("terraform-provider-proxmox");
const plain = testCastle();
/** With all that asks for a privilege of its own. */
const castle = {
  ...withExtensions(plain, ["siderolabs/qemu-guest-agent"]),
  network: { ...plain.network, vlan: 42 },
};

async function faultsOf(proxmox: TestProxmox) {
  const client = new ProxmoxClient(proxmox.connection);
  try {
    return await preflight(castle, proxmox.connection, { client });
  } finally {
    await client.close();
  }
}

describe.skipIf(provider === undefined)("a token of the hypervisor", () => {
  const hypervisors: TestProxmox[] = [];
  afterEach(async () => {
    await Promise.all(hypervisors.splice(0).map(({ lab }) => lab.remove()));
  });
  const start = async (grants: Readonly<Record<string, readonly string[]>>) => {
    const proxmox = await startProxmox(provider ?? "", { grants });
    hypervisors.push(proxmox);
    return proxmox;
  };

  it("without privileges is reported as such, not as a missing storage or bridge", async () => {
    const [fault, ...others] = await faultsOf(await start({}));
    expect(others).toEqual([]);
    expect(fault?.message).toContain("the API token castle@pve!lab has no privileges yet");
    expect(fault?.hint).toContain("pveum acl modify / --users castle@pve --tokens 'castle@pve!lab'");
  });

  it("creates, changes and deletes a cluster with exactly the privileges that are printed", async () => {
    const [fault] = await faultsOf(await start({}));
    const printed = [...(fault?.hint ?? "").matchAll(/--privs (?:"([^"]+)"|(\S+))/g)];
    // Proxmox VE 9 refuses the line with the privilege that only older versions know.
    const granted = printed
      .flatMap(([, many, one]) => (many ?? one ?? "").split(" "))
      .filter((name) => name !== "VM.Monitor");
    const proxmox = await start({ "/": granted });
    expect(await faultsOf(proxmox)).toEqual([]);

    const lock = createPoolLock(castle.name, {
      connection: proxmox.connection,
      client: new ProxmoxClient(proxmox.connection),
    });
    const version = await lock.take("held", undefined);
    expect(version).toBeDefined();
    await proxmox.terraform(castle).apply();
    const nodes = castle.nodes.map((node) => ({ ...node, memory: node.memory + 1024 }));
    const changed = { ...castle, nodes, talos: { ...castle.talos, version: "v1.11.6" } };
    for (const { host, vmid } of nodes)
      await proxmox.lab.task("POST", `nodes/${host}/qemu/${vmid}/status/shutdown`);
    await proxmox.terraform(changed).apply();
    expect(await proxmox.terraform(changed).plan()).toMatchObject({ clean: true });
    expect(await proxmox.terraform(changed).destroy()).toHaveLength(5);
    await lock.release({ text: "held", version: version ?? "" });
    expect(await lock.read()).toBeUndefined();
  });

  it("whose grant on a deeper path hides the role gets the line that extends that grant", async () => {
    const [first] = await faultsOf(await start({}));
    const role = /--privs "([^"]+)"/.exec(first?.hint ?? "")?.[1]?.split(" ") ?? [];
    const proxmox = await start({
      "/": [...role, "VM.GuestAgent.Audit"],
      "/storage/local": ["Datastore.Audit"],
    });
    const faults = await faultsOf(proxmox);
    expect(faults).toHaveLength(1);
    expect(faults[0]?.message).toContain("lacks Datastore.Allocate, Datastore.AllocateTemplate");
    expect(faults[0]?.hint).toContain("pveum acl modify /storage/local");
  });
});
