import { expect, test, beforeEach, describe, it } from "vitest";
import { fortress } from "../../../test/fixtures/talos/castle.ts";
import { fakeCastles, respondWith } from "../../../test/fixtures/talos/fake-castle.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { JoinQueue, DiscoveryGate } from "./join-queue.ts";

const createCastle = fakeCastles();
const nodes = fortress.nodes.filter(({ name }) => ["fortress-cp-1", "fortress-w-1"].includes(name));

/** Both ask for their configuration at once, the worker first. */
async function joinOrder(prepare: (queue: JoinQueue) => void) {
  const { run, clients } = await createCastle(() => undefined, { nodes });
  const queue = new JoinQueue(run, clients);
  prepare(queue);
  const configured: string[] = [];
  const joins = nodes.toReversed().map((node) => queue.join(node, async () => configured.push(node.name)));
  await Promise.all(joins);
  return configured;
}

test("workers of a new cluster get their configuration after the control planes", async () => {
  expect(await joinOrder(() => {})).toEqual(["fortress-cp-1", "fortress-w-1"]);
});

test("a worker that joins an existing cluster does not wait", async () => {
  expect((await joinOrder((queue) => queue.markEstablished()))[0]).toBe("fortress-w-1");
});

test("with staggered joins, the third control plane waits until the second one is a voter", async () => {
  const order: string[] = [];
  let looks = 0;
  const EtcdMemberList = respondWith(() => {
    looks += 1;
    if (looks === 7) order.push("vote");
    const second = { id: "2", hostname: "fortress-cp-2", peerUrls: [], isLearner: looks < 7 };
    return { members: [second] };
  });
  const { run, clients } = await createCastle(() => ({ machine: { EtcdMemberList } }));
  const queue = new JoinQueue(run, clients, { isStaggered: true });
  const join = (node: CastleNode) => queue.join(node, async () => order.push(node.name));
  await Promise.all(fortress.nodes.toReversed().map(join));
  expect(order.slice(0, 4)).toEqual(["fortress-cp-1", "fortress-cp-2", "vote", "fortress-cp-3"]);
  expect(order).toHaveLength(6);
});

const NAMES = ["cp-1", "cp-2", "cp-3"];

/** Lets all work that is not blocked run. */
const flush = () => new Promise((resolve) => setImmediate(resolve));

describe("DiscoveryGate", () => {
  let calls: string[];
  let setKnown: () => void;
  let known: Promise<void>;

  beforeEach(() => {
    calls = [];
    known = new Promise((resolve) => {
      setKnown = resolve;
    });
  });

  const waiting = async <T>(configure: () => Promise<T>): Promise<T> => {
    const configured = await configure();
    await known;
    calls.push("known");
    return configured;
  };
  const configure = (name: string) => async () => {
    calls.push(name);
    return name;
  };
  it("configures the others once discovery lists the first", async () => {
    const first = new DiscoveryGate(NAMES, waiting);
    const all = ["cp-2", "cp-1", "worker-1"].map((name) => first.pass(name, configure(name)));
    await flush();
    expect(calls).toEqual(["cp-1"]);
    setKnown();
    expect(await Promise.all(all)).toEqual(["cp-2", "cp-1", "worker-1"]);
    expect(calls).toEqual(["cp-1", "known", "cp-2", "worker-1"]);
  });

  it("holds no node back, and does not query discovery, if a control plane exists", async () => {
    const first = new DiscoveryGate(NAMES, waiting);
    first.open();
    await Promise.all(["cp-2", "cp-1"].map((name) => first.pass(name, configure(name))));
    expect(calls.toSorted()).toEqual(["cp-1", "cp-2"]);
  });

  it("releases the waiting nodes when an existing control plane is found", async () => {
    const first = new DiscoveryGate(NAMES, waiting);
    const second = first.pass("cp-2", configure("cp-2"));
    await flush();
    expect(calls).toEqual([]);
    first.open();
    await second;
    expect(calls).toEqual(["cp-2"]);
  });

  it("does not hold the others back if the first one cannot be configured", async () => {
    const first = new DiscoveryGate(NAMES, waiting);
    const second = first.pass("cp-2", configure("cp-2"));
    await expect(first.pass("cp-1", () => Promise.reject(new Error("no")))).rejects.toThrow("no");
    await second;
    expect(calls).toEqual(["cp-2"]);
  });

  it("does not query discovery for a single control plane", async () => {
    const first = new DiscoveryGate(["cp-1"], waiting);
    await first.pass("worker-1", configure("worker-1"));
    await first.pass("cp-1", configure("cp-1"));
    expect(calls).toEqual(["worker-1", "cp-1"]);
  });
});
