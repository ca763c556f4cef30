import { beforeAll, describe, expect, it } from "vitest";
import { ProxmoxClient } from "../../../src/clients/machines/proxmox/proxmox-client.ts";
import { tryPoll } from "../../../src/support/poll.ts";
import { Secret } from "../../../src/support/secret.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { bootsOf, type Node, nodesOf } from "../../e2e/cluster.ts";
import { useCluster } from "../scenario.ts";
import { bare } from "./cluster.ts";

const file = {
  machine: { files: [{ op: "create", path: "/var/greeting", content: "hello", permissions: 420 }] },
};

describe.skipIf(!canRunLab)("a change that restarts the nodes", () => {
  const castle = useCluster(bare);
  let nodes: readonly Node[];
  let proxmox: ProxmoxClient;
  /** Without the VM that owns the data disks, which never runs. */
  const listMachines = async () =>
    (await proxmox.machines()).filter(({ vmid }) => nodes.some((node) => node.vmid === vmid));

  beforeAll(async () => {
    nodes = await nodesOf(castle);
    const { api } = (await castle.lab()).descriptor;
    const trust = { kind: "certificate", pem: api.certificate } as const;
    proxmox = new ProxmoxClient({ endpoint: api.endpoint, token: new Secret(api.token), trust });
    return () => proxmox.close();
  });

  it("leaves serial ports that were added by hand, and restarts nothing for them", async () => {
    const boots = await bootsOf(castle, nodes);
    for (const machine of await listMachines())
      await proxmox.changeMachine(machine, { action: "config", form: { serial0: "socket" } });
    expect(await castle.run("plan")).toContain("serial0");
    await castle.run("up");
    expect(await bootsOf(castle, nodes)).toEqual(boots);
  });

  it("restarts one drained node at a time for a file and a larger disk, also if up is killed", async () => {
    await castle.kubectl("create", "deployment", "idle", "--image=registry.k8s.io/pause:3.10");
    await castle.kubectl("rollout", "status", "deployment/idle");
    const pod = await castle.kubectl("get", "pods", "-o", "name");
    await castle.editSpec(["talos", "patches"], [file]);
    await castle.editSpec(["nodes", "workers", "disk"], "12GiB");
    expect((await castle.try("plan")).stdout).toMatch(/→ 12G/);
    const machines = await listMachines();
    const stops: string[] = [];
    let [last, isDone] = ["", false];
    const record = async () => {
      const states = await Promise.all(machines.map(({ host, vmid }) => proxmox.status(host, vmid)));
      const off = machines.flatMap(({ name }, index) => (states[index] === "running" ? [] : [name])).join();
      if (off !== "" && off !== last) stops.push(off);
      last = off;
      return isDone || undefined;
    };
    const recording = tryPoll(record, { interval: 100, timeout: Number.POSITIVE_INFINITY });
    try {
      const first = castle.start("up");
      await expect.poll(() => stops.length, { timeout: 240_000 }).toBe(1);
      first.kill("SIGKILL");
      await first;
      await castle.run("up");
    } finally {
      isDone = true;
      await recording;
    }
    expect(stops.toSorted()).toEqual(nodes.map(({ name }) => name).toSorted());
    for (const { address } of nodes)
      expect(await castle.talosctl("-n", address, "read", "/var/greeting")).toBe("hello");
    for (const machine of machines)
      expect(await proxmox.options(machine, "current")).toHaveProperty("serial0");
    expect(await castle.kubectl("get", "pods", "-o", "name")).not.toContain(pod);
    expect(await castle.kubectl("get", "nodes")).not.toContain("SchedulingDisabled");
    await castle.kubectl("delete", "deployment/idle");
    await castle.run("plan");
  });
});
