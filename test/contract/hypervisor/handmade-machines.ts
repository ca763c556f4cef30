import { expect } from "vitest";
import type { Body, TestLab } from "./lab.ts";

export const [OAK, ELM, ASH] = [301, 302, 303];
export const [OAK_MAC, ELM_MAC, OTHER_MAC] = ["02:00:00:00:00:01", "02:00:00:00:00:02", "02:00:00:00:01:02"];

/** A plain VM and an unusual one, with every kind of membership. */
export async function createHandmadeMachines(lab: TestLab): Promise<void> {
  const url = "https://factory.talos.dev/image/0/v1.11.5/nocloud-amd64.iso";
  await lab.task("POST", "nodes/pve1/storage/local/download-url", {
    content: "iso",
    filename: "talos.iso",
    url,
  });
  await call(lab, "POST", "pools", { poolid: "k8s" });
  const common = {
    memory: 4096,
    cpu: "host",
    ostype: "l26",
    scsihw: "virtio-scsi-single",
    ide2: "local:iso/talos.iso,media=cdrom",
    pool: "k8s",
    start: true,
  };
  await lab.task("POST", "nodes/pve1/qemu", {
    ...common,
    vmid: OAK,
    name: "oak",
    cores: 4,
    onboot: 1,
    startup: "order=1",
    scsi0: "local-lvm:20",
    boot: "order=scsi0;ide2",
    net0: `virtio=${OAK_MAC},bridge=vmbr0`,
  });
  await lab.task("POST", "nodes/pve1/qemu", {
    ...common,
    vmid: ELM,
    name: "elm",
    cores: 2,
    sockets: 2,
    machine: "pc-q35-8.1",
    hotplug: "disk",
    description: "Ask Ann",
    virtio1: "local-lvm:20,iothread=1",
    scsi0: "local-lvm:10,serial=logs,wwn=0x5000000000000001",
    virtio0: "local-lvm:30,backup=0",
    tpmstate0: "local-lvm:1,version=v2.0",
    boot: "order=virtio1;ide2",
    net1: `virtio=${ELM_MAC},bridge=vmbr1,tag=20,mtu=1,firewall=1`,
    net3: `e1000=${OTHER_MAC},bridge=vmbr1,trunks=30;40`,
  });
  await addMemberships(lab);
}

async function call(lab: TestLab, method: "POST" | "PUT", path: string, body: Body): Promise<void> {
  expect(await lab.call(method, path, body)).toMatchObject({ status: 200 });
}

async function addMemberships(lab: TestLab): Promise<void> {
  const firewall = `nodes/pve1/qemu/${ELM}/firewall`;
  await call(lab, "POST", `${firewall}/aliases`, { name: "lan", cidr: "192.0.2.0/24" });
  await call(lab, "POST", `${firewall}/ipset`, { name: "ipfilter-net1" });
  await call(lab, "POST", `${firewall}/ipset/ipfilter-net1`, { cidr: "192.0.2.21" });
  await call(lab, "POST", `${firewall}/rules`, { type: "in", action: "DROP" });
  await call(lab, "POST", `${firewall}/rules`, {
    type: "in",
    action: "ACCEPT",
    source: "lan",
    dest: "192.0.2.21",
    enable: 1,
  });
  await call(lab, "PUT", `${firewall}/options`, { enable: 1, policy_in: "REJECT" });
  await call(lab, "PUT", "access/acl", { path: `/vms/${ELM}`, roles: "PVEVMUser", groups: "family" });
  await call(lab, "POST", "cluster/backup", { id: "own", vmid: `${ELM}`, schedule: "01:00", enabled: 0 });
  await call(lab, "POST", "cluster/backup", { id: "mixed", vmid: `100,${OAK},${ELM}`, schedule: "02:00" });
  await call(lab, "POST", "cluster/backup", { id: "rest", all: 1, exclude: `${ELM}`, schedule: "03:00" });
  await call(lab, "POST", "cluster/replication", { id: `${ELM}-0`, type: "local", target: "pve2", rate: 10 });
  for (const vmid of [OAK, ELM])
    await call(lab, "POST", "cluster/ha/resources", {
      sid: `vm:${vmid}`,
      type: "vm",
      state: "started",
      max_restart: 3,
    });
  await call(lab, "POST", "cluster/ha/rules", {
    rule: "near",
    type: "resource-affinity",
    affinity: "positive",
    resources: `vm:${OAK},vm:${ELM}`,
  });
}
