/* The expected answers are those of Proxmox VE 9.2. */
import { afterAll, beforeAll, expect, it } from "vitest";
import { known } from "../../src/spec/known.ts";
import { runReplication } from "../fixtures/replication-jobs.ts";
import { TestLab } from "./hypervisor/lab.ts";

let lab: TestLab;
const getReplication = () => known(lab.hypervisor.datacenter).replication;
const create = (vmid: number, storage: string) =>
  lab.task("POST", "nodes/pve1/qemu", { vmid, name: `vm${vmid}`, scsi0: `${storage}:1` });
const addJob = (vmid: number) =>
  lab.call("POST", "cluster/replication", { id: `${vmid}-0`, type: "local", target: "pve2" });
const listReplicas = () => getReplication().replicas.map(({ host, volid }) => `${host} ${volid}`);

beforeAll(async () => {
  lab = await TestLab.start({
    storages: [
      { name: "local-lvm", type: "lvmthin", content: ["images"] },
      { name: "tank", type: "zfspool", content: ["images"] },
    ],
  });
  await Promise.all([create(303, "local-lvm"), create(304, "tank")]);
});
afterAll(() => lab.remove());

it("replicates only volumes on ZFS", async () => {
  expect(await addJob(303)).toMatchObject({
    status: 500,
    reason: "missing replicate feature on volume 'local-lvm:vm-303-disk-0'",
  });
});

it("keeps replicas after a purge, and a new job fails on them until it is removed", async () => {
  await addJob(304);
  runReplication(known(lab.hypervisor.datacenter));
  await lab.task("DELETE", "nodes/pve1/qemu/304?purge=1&destroy-unreferenced-disks=1");
  expect(listReplicas()).toEqual(["pve2 tank:vm-304-disk-0"]);
  await create(304, "tank");
  await addJob(304);
  runReplication(known(lab.hypervisor.datacenter));
  expect((await lab.call("GET", "nodes/pve1/replication")).data).toMatchObject([
    {
      fail_count: 1,
      last_sync: 0,
      error: expect.stringContaining("No common base snapshot on volume(s) tank:"),
    },
  ]);
  await lab.call("DELETE", "cluster/replication/304-0");
  expect((await lab.call("GET", "cluster/replication")).data).toMatchObject([{ remove_job: "full" }]);
  runReplication(known(lab.hypervisor.datacenter));
  expect([listReplicas(), (await lab.call("GET", "cluster/replication")).data]).toEqual([[], []]);
});

it("refuses a backup job's ID that starts with a digit, and lists a job's settings as objects", async () => {
  const job = { vmid: "303,304", node: "pve3", "prune-backups": "keep-daily=7", fleecing: "1,storage=tank" };
  expect(await lab.call("POST", "cluster/backup", { ...job, id: "5ba43da8" })).toMatchObject({ status: 400 });
  await lab.call("POST", "cluster/backup", job);
  expect((await lab.call("GET", "cluster/backup")).data).toMatchObject([
    { "prune-backups": { "keep-daily": "7" }, fleecing: { enabled: 1, storage: "tank" } },
  ]);
});

it("does not count a backup job that runs on another host", async () => {
  await lab.call("POST", "cluster/backup", { vmid: "304", node: "pve1" });
  expect((await lab.call("GET", "cluster/backup-info/not-backed-up")).data).toEqual([
    { type: "qemu", vmid: 303, name: "vm303" },
  ]);
});
