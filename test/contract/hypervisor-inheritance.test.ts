import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { ROLE_PRIVILEGES } from "../../src/clients/machines/proxmox/privileges.ts";
import { known } from "../../src/spec/known.ts";
import { Secret } from "../../src/support/secret.ts";
import { runReplication } from "../fixtures/replication-jobs.ts";
import { type Body, record, TestLab } from "./hypervisor/lab.ts";
import { generalize, readRecording } from "./hypervisor/recording.ts";

const recording = readRecording("answers-inheritance.jsonl");
const ROLE = [...ROLE_PRIVILEGES, "VM.Replicate"];
const HOSTS = ["pve1", "pve2", "pve3"];
const grants: Record<string, readonly string[]> = { "/": ROLE };
const [managed, offline] = [new Set<number>(), new Set<string>()];
let lab: TestLab;

const getDatacenter = () => known(lab.hypervisor.datacenter);
const create = async (vmid: number, body: Body = {}, host = "pve1") =>
  expect(await lab.task("POST", `nodes/${host}/qemu`, { vmid, ...body })).toBe("OK");
const createOnZfs = () => create(304, { scsi0: "tank:1", scsi1: "tank:1", scsi2: "tank:1" });
const loseQuorum = () => offline.add("pve2").add("pve3");
const replicate = () =>
  lab.call("POST", "cluster/replication", { id: "302-0", type: "local", target: "pve1", schedule: "*/1" });

function download(host: string, version: string, cluster: string) {
  const url = `https://factory.talos.dev/image/376567988ad3/${version}/nocloud-amd64.qcow2`;
  const filename = `talos-${version}-376567988ad3-${cluster}.qcow2`;
  return lab.task("POST", `nodes/${host}/storage/local/download-url`, { content: "import", filename, url });
}

/** What happened before a line and was not recorded. */
const BEFORE: Readonly<Record<number, () => unknown>> = {
  1: async () => {
    await createOnZfs();
    await lab.call("POST", "cluster/replication", { id: "304-0", type: "local", target: "pve2" });
    runReplication(getDatacenter());
  },
  2: createOnZfs,
  3: () => runReplication(getDatacenter()),
  4: async () => {
    await download("pve1", "v1.13.9", "home");
    const leftover = { vmid: 303, filename: "vm-303-cloudinit.qcow2", size: "4M" };
    await lab.call("POST", "nodes/pve3/storage/nas/content", leftover);
  },
  6: () => {
    Object.assign(lab.settings, { hosts: ["pve1", "pve2"] });
    offline.add("pve2");
  },
  8: () => {
    Object.assign(lab.settings, { hosts: HOSTS });
    offline.clear();
    return download("pve3", "v1.13.9", "home");
  },
  9: () => {
    const list = ["castle", "castle-fortress", "castle.joining", "worker"];
    Object.assign(lab.settings, { userTags: { allow: "list", list } });
    return download("pve1", "v1.14.1", "fortress");
  },
  11: async () => {
    await lab.call("POST", "pools", { poolid: "castle" });
    await create(303, { name: "talos-3", pool: "castle" });
    Object.assign(grants, { "/": [], "/pool/castle": ["VM.Allocate"] });
  },
  12: () => {
    grants["/"] = [...ROLE, "Sys.Modify"];
    delete grants["/pool/castle"];
    // Proxmox has generated these IDs, and would not take the second one in a request.
    const job = { vmid: "304", storage: "nas" };
    getDatacenter().memberships.backups.push(
      {
        ...job,
        id: "c7054f3b-cb77-4de5-8465-824e182433da",
        schedule: "01:00",
        mode: "snapshot",
        fleecing: "enabled=1,storage=local-lvm",
        "notes-template": "{{guestname}}",
        "prune-backups": "keep-daily=7",
      },
      { ...job, id: "5ba43da8-1a38-46fe-8d70-5cc6e2d15ca2", schedule: "01:30", comment: "auto-id" },
    );
  },
  14: async () => {
    await create(306, { name: "talos-6" });
    const job = { id: "lost-host", node: "pve3", vmid: "303,306", storage: "nas" };
    expect((await lab.call("POST", "cluster/backup", job)).status).toBe(200);
  },
  15: () => managed.add(304),
  16: () => create(416103, { scsi0: "local-lvm:1" }),
  18: async () => {
    grants["/"] = ROLE;
    Object.assign(lab.settings, { userTags: undefined });
    await create(301);
    await create(302, { scsi0: "tank:20", scsi1: "tank:50" }, "pve2");
    loseQuorum();
  },
  20: () => offline.clear(),
  21: async () => {
    managed.add(302);
    const start = { host: "pve2", type: "qmstart", id: "302", user: "root@pam!root" };
    await lab.taskEnd(await getDatacenter().tasks.begin(start, async () => undefined));
  },
  // The host was slow, so the task of line 21 was still running.
  22: () => delete known(getDatacenter().file.state.tasks.at(-1)).endTime,
  30: loseQuorum,
  33: async () => {
    offline.clear();
    await lab.call("DELETE", "cluster/replication/304-0");
    await replicate();
    runReplication(getDatacenter());
  },
  36: () => runReplication(getDatacenter()),
  37: () => lab.task("DELETE", "nodes/pve1/qemu/304?purge=1"),
  38: replicate,
  39: () => {
    grants["/mapping/cpu/x"] = ["Mapping.Use"];
    const list = ["castle", "castle.disks.scsi1", "castle.inherited", "castle.unshaped", "worker"];
    Object.assign(lab.settings, { userTags: { allow: "list", list } });
  },
};

/** Besides the usual ones: the times of a job or a task, a task's process, a host's usage, and addresses. */
const VARIABLE = /^(duration|next_sync|last_try|starttime|endtime|pstart|pid|total|disk|ip|net0)$/;

/** Omits the cluster's name, the process ID in a temporary file's name, and the time of a successful replication. */
function normalize(value: unknown): unknown {
  const text = JSON.stringify(value ?? null)
    .replace(/"name":"(trial|castle-lab)"/, '"name":""')
    .replace(/\.tmp\.\d+/, ".tmp")
    .replace(/"last_sync":[1-9]\d*/, '"last_sync":1');
  return generalize(JSON.parse(text), VARIABLE);
}

describe("the hypervisor treats jobs, leftovers, and a lost quorum as Proxmox VE did, call after call", () => {
  let task = "";
  beforeAll(async () => {
    lab = await TestLab.start({
      token: { id: "castle@pve!castle", secret: new Secret("recorded") },
      grants,
      jobs: { highAvailability: managed },
      outages: { hosts: offline },
      // The test runs the replication itself.
      timing: { refusalDelay: 10, managerInterval: 3_600_000 },
      talosVersions: ["v1.13.9", "v1.14.1"],
      storages: [
        { name: "local", type: "dir", content: ["import"] },
        { name: "local-lvm", type: "lvmthin", content: ["images"] },
        { name: "tank", type: "zfspool", content: ["images"] },
        { name: "nas", type: "dir", content: ["images"], isShared: true, path: "/mnt/pve/nas" },
      ],
    });
  });
  afterAll(() => lab.remove());

  it.each(recording)("$line: $status to $method $path", async (recorded) => {
    const { line, method, path, form, status, reason, answer } = recorded;
    await BEFORE[line]?.();
    const reply = await lab.send(method, path.replace(/UPID:[^/]+/, task), { form, token: "right" });
    const data = reply.body?.["data"];
    if (typeof data === "string") await lab.taskEnd((task = data));
    // The recording of the hosts was shortened by this field.
    const hosts = [data].flat().map((row) => ({ ...record(row), ssl_fingerprint: undefined }));
    const body = path === "nodes" ? JSON.parse(JSON.stringify({ data: hosts })) : reply.body;
    expect([reply.status, normalize(reply.reason)]).toEqual([status, normalize(reason)]);
    expect(normalize(body)).toEqual(normalize(answer));
  });
});
