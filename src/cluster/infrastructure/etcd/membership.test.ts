import type { ServerUnaryCall, sendUnaryData } from "@grpc/grpc-js";
import { afterEach, expect, test } from "vitest";
import { fortress } from "../../../../test/fixtures/talos/castle.ts";
import { credentials, fakeNode } from "../../../../test/fixtures/talos/node.ts";
import { assessStep } from "../quorum/plan.ts";
import { NodeClients } from "../node-clients.ts";
import { readEtcdMembership } from "./membership.ts";

const stops: (() => void)[] = [];
afterEach(() => {
  for (const stop of stops.splice(0)) stop();
});

const STRANGER = "192.168.1.221";
/** In etcd's order; the second control plane is off. */
const MEMBERS = ["192.168.1.211", "192.168.1.212", "192.168.1.213", STRANGER];

type Unary = (call: ServerUnaryCall<object, object>, reply: sendUnaryData<object>) => void;

const EtcdMemberList: Unary = (_, reply) => {
  const members = MEMBERS.map((address, index) => ({
    id: `${index + 1}`,
    hostname: address === STRANGER ? "old-cp" : `fortress-cp-${index + 1}`,
    peerUrls: [`https://${address}:2380`],
  }));
  reply(null, { messages: [{ members }] });
};

interface Alarm {
  readonly memberId: string;
  readonly alarm: "NOSPACE" | "CORRUPT";
}

/** A machine that runs the etcd member with that number, follows the first member and reports all alarms. */
async function member(number: number, memberAlarms: readonly Alarm[] = []): Promise<number> {
  const errors = memberAlarms.map(({ memberId, alarm }) => `memberID:${memberId} alarm:${alarm} `);
  const EtcdStatus: Unary = (_, reply) =>
    reply(null, { messages: [{ memberStatus: { memberId: `${number}`, leader: "1", errors } }] });
  const EtcdAlarmList: Unary = (_, reply) => reply(null, { messages: [{ memberAlarms }] });
  const node = await fakeNode({ machine: { EtcdMemberList, EtcdStatus, EtcdAlarmList } });
  stops.push(() => node.stop());
  return node.port;
}

test("a healthy member that is not in the spec counts as a voter", async () => {
  const ports = new Map([
    ["192.168.1.211", await member(1)],
    ["192.168.1.213", await member(3)],
    [STRANGER, await member(4)],
  ]);
  // Port 1 is closed.
  const reach = (address: string) => Promise.resolve({ host: "127.0.0.1", port: ports.get(address) ?? 1 });
  const clients = new NodeClients({ infrastructure: { reach } }, credentials("fortress"));
  stops.push(() => clients.close());
  const membership = await readEtcdMembership(
    { castle: fortress, signal: new AbortController().signal },
    clients,
  );
  expect(membership?.electorate.voters.map(({ healthy }) => healthy)).toEqual([true, false, true, true]);
  const stranger = membership?.members.find(({ name }) => name === "old-cp")?.id ?? "";
  const assessed = assessStep(membership?.electorate ?? { voters: [], learners: [] }, {
    kind: "remove",
    member: stranger,
  });
  expect(assessed).toMatchObject({ verdict: "safe", before: { voters: 4, healthy: 3 } });
});

test("only a CORRUPT alarm makes a voter unhealthy, and only the member that raised it", async () => {
  const alarms = [
    { memberId: "1", alarm: "NOSPACE" },
    { memberId: "2", alarm: "CORRUPT" },
  ] as const;
  const three = fortress.nodes.slice(0, 3);
  const ports = new Map(
    await Promise.all(
      three.map(async ({ address }, index) => [address, await member(index + 1, alarms)] as const),
    ),
  );
  const reach = (address: string) => Promise.resolve({ host: "127.0.0.1", port: ports.get(address) ?? 1 });
  const clients = new NodeClients({ infrastructure: { reach } }, credentials("fortress"));
  stops.push(() => clients.close());
  const membership = await readEtcdMembership(
    { castle: fortress, signal: new AbortController().signal },
    clients,
  );
  expect(membership?.electorate.voters.map(({ healthy }) => healthy)).toEqual([true, false, true, false]);
});
