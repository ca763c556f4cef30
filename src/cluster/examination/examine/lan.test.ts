import { once } from "node:events";
import { connect } from "node:net";
import { expect, test } from "vitest";
import { INGRESS, platformCastle } from "../../../../test/fixtures/examination/platform.ts";
import { startHangingServer } from "../../../../test/fixtures/hanging-server.ts";
import { manifestOf } from "../../../manifests/read/objects/manifest.ts";
import { examineLan, examineServers } from "./lan.ts";

const castle = platformCastle();
const MAC = "BC:24:11:00:00:01";
const FREE = "192.168.1.231";

const rejectConnection = () => Promise.reject(new Error("nobody accepts"));

/** A network on which the ingress' address is answered for only when it is asked for this often. */
async function probe(late: number) {
  const questions: (readonly string[])[] = [];
  const { holders } = await examineLan(
    {
      castle,
      signal: new AbortController().signal,
      lan: {
        timeout: 1_000,
        verified: true,
        dial: rejectConnection,
        holders: (addresses) => {
          questions.push(addresses);
          const isUnreachable = (address: string) =>
            address === FREE || (address === INGRESS && questions.length < late);
          return Promise.resolve(
            new Map(addresses.map((address) => [address, isUnreachable(address) ? [] : [MAC]])),
          );
        },
      },
    },
    Promise.resolve({ unreachable: "not asked" }),
    new AbortController().signal,
  );
  return { holders, questions };
}

test("the ARP probe runs once if the used addresses reply, even if free pool addresses do not", async () => {
  const { holders, questions } = await probe(1);
  expect(questions).toHaveLength(1);
  expect(holders?.get(FREE)).toEqual([]);
});

test("a load balancer address that does not reply is probed again on its own", async () => {
  const { holders, questions } = await probe(2);
  expect(questions.slice(1)).toEqual([[INGRESS]]);
  expect(holders?.get(INGRESS)).toEqual([MAC]);
});

test("an address that does not reply to three ARP probes has no holder", async () => {
  const { holders, questions } = await probe(99);
  expect(questions).toHaveLength(3);
  expect(holders?.get(INGRESS)).toEqual([]);
});

test.each<[string, () => Promise<undefined>, object]>([
  ["cannot ask by ARP is no failure", () => Promise.resolve(undefined), {}],
  [
    "was not answered in time is reported",
    () => Promise.reject(new Error("too late")),
    { arpError: "the ARP probe failed: too late" },
  ],
])("a client that %s", async (_, holders, expected) => {
  const lan = { timeout: 1_000, verified: true, dial: rejectConnection, holders };
  const {
    exposedPorts: _doors,
    names: _names,
    ...arp
  } = await examineLan(
    { castle, signal: new AbortController().signal, lan },
    Promise.resolve({ unreachable: "not asked" }),
    new AbortController().signal,
  );
  expect(arp).toEqual({ holders: undefined, ...expected });
});

test("an unreachable load balancer that a slow API reports does not extend the overall timeout", async () => {
  const service = manifestOf(
    {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "db", namespace: "default" },
      spec: { type: "LoadBalancer", ports: [{ port: 5432 }] },
      status: { loadBalancer: { ingress: [{ ip: FREE }] } },
    },
    "the cluster",
  );
  if (service === undefined) throw new Error("it is an object");
  const until = new AbortController();
  const found = await examineLan(
    {
      castle,
      signal: new AbortController().signal,
      lan: {
        timeout: 60_000,
        verified: true,
        dial: async (address, _, deadline) => {
          if (address !== FREE) throw new Error("nobody accepts");
          // The time of all other probes is over while it is waited for.
          until.abort();
          deadline.throwIfAborted();
          throw new Error("it was waited for");
        },
        holders: () => Promise.resolve(undefined),
      },
    },
    Promise.resolve({ version: "v1.34.4", objects: [service], unread: new Map() }),
    until.signal,
  );
  expect(found.exposedPorts.map(({ address }) => address)).not.toContain(FREE);
  expect(found.late).toContain("timed out");
});

test("only an API server that accepts connections and then does not respond is reported as hanging", async () => {
  const unreachable = await startHangingServer();
  const [refusing, hangingUp, hanging] = castle.nodes;
  const dial = async (address: string, port: number) => {
    if (address === refusing?.address && port === 6443) throw new Error("nobody accepts");
    const socket = connect(unreachable.port, "127.0.0.1");
    await once(socket, "connect");
    return address === hangingUp?.address ? socket.end() : socket;
  };
  const lan = { timeout: 60_000, verified: true, dial, holders: () => Promise.resolve(undefined) };
  expect(await examineServers({ castle, lan, signal: new AbortController().signal }, 2_000)).toEqual({
    certificates: [],
    hangingApiServers: [hanging?.name],
  });
});
