import { EventEmitter, once } from "node:events";
import { gzipSync } from "node:zlib";
import type { ServerWritableStream } from "@grpc/grpc-js";
import { expect, it } from "vitest";
import { etcdMembers, etcdRemoveMember, etcdStatus } from "./etcd.ts";
import { type MachineEvent, watchEvents } from "./events.ts";
import { members } from "./kinds.ts";
import { downloadKubeconfig } from "./kubeconfig.ts";
import { serviceLog } from "./logs.ts";
import { listResources } from "./resources.ts";
import { message } from "./schema.ts";
import { holdsAddress } from "./vip.ts";
import { connectedNodes } from "../../../test/fixtures/talos/connected.ts";

type Stream = ServerWritableStream<object, object>;

const connected = connectedNodes();

const send =
  (...parts: object[]) =>
  (call: Stream) => {
    for (const part of parts) call.write(part);
    call.end();
  };

function any(name: string, content: object): object {
  return { type_url: `talos/runtime/${name}`, value: message(name).serialize(content) };
}

function resource(id: string, yamlSpec: string): object {
  return { metadata: { id, version: "1", phase: "running" }, spec: { yamlSpec } };
}

async function collect<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const all: Item[] = [];
  for await (const item of items) all.push(item);
  return all;
}

it("streams a node's events without the initial empty one", async () => {
  const client = await connected({
    machine: {
      Events: send(
        { data: { type_url: "type.googleapis.com/google.protobuf.Empty", value: Buffer.alloc(0) } },
        {
          id: "a",
          actorId: "x",
          data: any("machine.PhaseEvent", { phase: "startEverything", action: "STOP" }),
        },
        {
          id: "b",
          data: any("machine.ServiceStateEvent", { service: "etcd", action: "RUNNING", message: "up" }),
        },
        {
          id: "c",
          data: any("machine.MachineStatusEvent", {
            stage: "BOOTING",
            status: { unmetConditions: [{ name: "nodeReady" }] },
          }),
        },
        {
          id: "e",
          data: any("machine.SequenceEvent", {
            sequence: "boot",
            action: "STOP",
            error: { message: "disk full" },
          }),
        },
        { id: "f", data: any("machine.MachineStatusEvent", { stage: "RUNNING", status: { ready: true } }) },
        { id: "g", data: any("machine.AddressEvent", { addresses: ["192.0.2.1", "192.0.2.2"] }) },
        { id: "h", data: any("machine.ConfigLoadErrorEvent", { error: "bad key" }) },
        { id: "d", data: { type_url: "talos/runtime/machine.NewEvent", value: Buffer.alloc(0) } },
      ),
    },
  });
  expect(await collect(watchEvents(client, { tail: -1 }))).toEqual([
    { id: "a", type: "phase", text: "phase startEverything stop" },
    { id: "b", type: "service", text: "service etcd running: up" },
    { id: "c", type: "stage", text: "booting, waiting for nodeReady ()" },
    { id: "e", type: "sequence", text: "sequence boot stop: disk full" },
    { id: "f", type: "stage", text: "running, ready" },
    { id: "g", type: "address", text: "addresses 192.0.2.1, 192.0.2.2" },
    { id: "h", type: "config-error", text: "configuration error: bad key" },
    { id: "d", type: "other", text: "machine.NewEvent" },
  ] satisfies MachineEvent[]);
});

it("cancels the call when the consumer stops reading the stream", async () => {
  const server = new EventEmitter();
  const cancelled = once(server, "cancelled");
  const client = await connected({
    machine: {
      Events: (call: Stream) => {
        call.on("cancelled", () => server.emit("cancelled"));
        call.write({ id: "a", data: any("machine.TaskEvent", { task: "first" }) });
      },
    },
  });
  for await (const event of watchEvents(client)) {
    expect(event).toMatchObject({ type: "task", text: "task first start" });
    break;
  }
  await cancelled;
});

it("ends a stream as interrupted when its signal fires", async () => {
  const client = await connected({ machine: { Events: (call: Stream) => call.write({ data: null }) } });
  const abort = new AbortController();
  const all = collect(watchEvents(client, { signal: abort.signal }));
  setImmediate(() => abort.abort());
  await expect(all).rejects.toMatchObject({ code: "command/interrupted" });
});

it("reads a kubeconfig out of Talos' unpadded archive", async () => {
  const text = "apiVersion: v1\nkind: Config\n";
  const header = Buffer.alloc(512);
  header.write("kubeconfig");
  header.write(text.length.toString(8).padStart(11, "0"), 124);
  const archive = gzipSync(Buffer.concat([header, Buffer.from(text)]));
  const client = await connected({
    machine: { Kubeconfig: send({ bytes: archive.subarray(0, 20) }, { bytes: archive.subarray(20) }) },
  });
  const read = await downloadKubeconfig(client);
  expect(read.reveal()).toBe(text);
  expect(String(read)).not.toContain("Config");
});

it("rejects a truncated kubeconfig archive", async () => {
  const client = await connected({ machine: { Kubeconfig: send({ bytes: gzipSync(Buffer.alloc(100)) }) } });
  await expect(downloadKubeconfig(client)).rejects.toMatchObject({ code: "talos/malformed" });
});

it("splits logs into lines, even if a line or character spans two chunks", async () => {
  const bytes = Buffer.from("erste Zeile\nzweite für alle\nletzte");
  const inside = bytes.indexOf("ü") + 1;
  const client = await connected({
    machine: { Logs: send({ bytes: bytes.subarray(0, inside) }, { bytes: bytes.subarray(inside) }) },
  });
  expect(await collect(serviceLog(client, "etcd"))).toEqual(["erste Zeile", "zweite für alle", "letzte"]);
});

it("keeps every digit of a member's id", async () => {
  const removed: unknown[] = [];
  const client = await connected({
    machine: {
      EtcdMemberList: (_call: object, reply: (error: null, answer: object) => void) => {
        const members = [
          { id: "13803658152347727308", hostname: "fortress-cp-2", peerUrls: ["https://192.168.1.212:2380"] },
          { id: "10501334649042878790", hostname: "fortress-cp-1", isLearner: true },
        ];
        reply(null, { messages: [{ members }] });
      },
      EtcdStatus: (_call: object, reply: (error: null, answer: object) => void) =>
        reply(null, {
          messages: [{ memberStatus: { memberId: "1", leader: "13803658152347727308", raftIndex: "42" } }],
        }),
      EtcdRemoveMemberByID: (call: { request: object }, reply: (error: null, answer: object) => void) => {
        removed.push(call.request);
        reply(null, { messages: [{}] });
      },
    },
  });
  const [first, second] = await etcdMembers(client);
  expect(first).toMatchObject({ id: "91bc3c398fb3c146", name: "fortress-cp-1", learner: true });
  expect(second).toMatchObject({
    id: "bf9071f4639c75cc",
    learner: false,
    peerUrls: ["https://192.168.1.212:2380"],
  });
  expect(await etcdStatus(client)).toMatchObject({
    id: "0000000000000001",
    leader: "bf9071f4639c75cc",
    raftIndex: 42n,
  });
  await etcdRemoveMember(client, "bf9071f4639c75cc");
  expect(removed).toEqual([{ memberId: "13803658152347727308" }]);
});

const MEMBER =
  "nodeId: abc\naddresses:\n    - 192.168.1.211\nhostname: fortress-cp-1\nmachineType: controlplane\n";

it("reads resources from their YAML", async () => {
  const client = await connected({
    resources: { List: send({ resource: resource("fortress-cp-1", MEMBER) }) },
  });
  const [member] = await listResources(client, members);
  expect(member).toEqual({
    id: "fortress-cp-1",
    version: "1",
    phase: "running",
    spec: {
      nodeId: "abc",
      hostname: "fortress-cp-1",
      machineType: "controlplane",
      addresses: ["192.168.1.211"],
    },
  });
});

it("names the resource type if a resource is malformed", async () => {
  const client = await connected({ resources: { List: send({ resource: resource("x", "nodeId: [1]\n") }) } });
  const listing = listResources(client, members);
  await expect(listing).rejects.toMatchObject({ code: "talos/malformed" });
  await expect(listing).rejects.toThrow("Members.cluster.talos.dev");
});

it("holdsAddress does not match an address by its prefix", async () => {
  const held = "address: 192.168.1.210/32\nlinkName: eth0\n";
  const client = await connected({
    resources: { List: send({ resource: resource("eth0/192.168.1.210/32", held) }) },
  });
  expect(await holdsAddress(client, "192.168.1.210")).toBe(true);
  expect(await holdsAddress(client, "192.168.1.21")).toBe(false);
});
