import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { array, assert, constantFrom, integer, property, record } from "fast-check";
import { describe, expect, it, onTestFinished, test } from "vitest";
import type { Castle } from "../../../spec/castle.ts";
import { parseSpec } from "../../../spec/parse.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { Ledger } from "../../../formats/home/ledger.ts";
import {
  EMPTY_LEDGER,
  setUnfinished,
  findChangedAddresses,
  clearLedger,
  findQuarantined,
  recordEdit,
  quarantineNodes,
  previousTexts,
  findInterrupted,
  liftQuarantine,
  recordCompletion,
  markRemoved,
  releaseLeases,
  changeLedger,
  readLedger,
} from "./ledger.ts";
import { resumeCommand, trackOperation } from "./unfinished.ts";

const SINCE = "2026-01-31T07:00:00.000Z";

function castle(planes: number, workers: number): Castle {
  const text = `castle: fortress\nhypervisor: lab\nnodes: { controlPlanes: { count: ${planes} }, workers: { count: ${workers}, from: 192.168.1.100 } }\n`;
  const parsed = parseSpec(text, "castle.yaml");
  if ("problems" in parsed) throw new Error(parsed.problems.map(({ message }) => message).join("; "));
  return parsed.castle;
}

const names = (ledger: Ledger) => ledger.quarantine.map(({ name }) => name);

describe("the address of a removed control plane", () => {
  const five = castle(5, 1);
  const leaving = five.nodes.filter(({ name }) => /cp-[45]/.test(name));
  const ledger = quarantineNodes(recordCompletion(EMPTY_LEDGER, five), leaving, SINCE);

  it("is quarantined with a timestamp", () => {
    expect(ledger.quarantine).toMatchObject([
      { name: "fortress-cp-4", address: "192.168.1.214", since: SINCE },
      { name: "fortress-cp-5", address: "192.168.1.215", since: SINCE },
    ]);
    expect(ledger.leases.map(({ name }) => name)).not.toContain("fortress-cp-4");
  });

  it("conflicts with any node that uses it, under any name", () => {
    const thieves = five.nodes
      .slice(0, 1)
      .map((node) => ({ ...node, name: "fortress-worker-7", address: "192.168.1.214" }));
    expect(findQuarantined(ledger, thieves)).toMatchObject([{ name: "fortress-cp-4" }]);
    expect(findQuarantined(ledger, castle(3, 1).nodes)).toEqual([]);
  });

  it("is released when the quarantine is lifted or the cluster is reset", () => {
    expect(names(liftQuarantine(ledger, ledger.quarantine.slice(0, 1)))).toEqual(["fortress-cp-5"]);
    expect(names(clearLedger(ledger))).toEqual([]);
  });

  it("is quarantined, but the address of a removed worker is not", () => {
    expect(names(quarantineNodes(EMPTY_LEDGER, five.nodes.slice(-1), SINCE))).toEqual([]);
  });
});

it("names the command that resumes an unfinished operation", () => {
  const ledger = setUnfinished(EMPTY_LEDGER, {
    verb: "scale",
    controlPlanes: 3,
    workers: 2,
    leaving: ["fortress-cp-5"],
  });
  expect(ledger.unfinished && resumeCommand(ledger.unfinished)).toBe(
    "castle scale --control-planes 3 --workers 2",
  );
  expect(setUnfinished(ledger, undefined)).toEqual(EMPTY_LEDGER);
});

describe("an existing node", () => {
  const three = castle(3, 1);
  const created = recordCompletion(EMPTY_LEDGER, three);
  const [first, second, ...others] = three.nodes;

  it("is not reported if its address is unchanged, but a changed VIP is", () => {
    expect(findChangedAddresses(created, three)).toEqual([]);
    const vip = { ...three.network, vip: "192.168.1.99" };
    expect(findChangedAddresses(created, { ...three, network: vip })).toMatchObject([{ who: "the VIP" }]);
  });

  it("is reported if it swaps addresses with another node", () => {
    if (first === undefined || second === undefined) throw new Error("three control planes were asked for");
    const nodes = [{ ...first, address: second.address }, { ...second, address: first.address }, ...others];
    expect(findChangedAddresses(created, { ...three, nodes })).toEqual([
      { who: first.name, from: first.address, to: second.address },
      { who: second.name, from: second.address, to: first.address },
    ]);
  });

  it("keeps its address while its machine exists, even after a reset, which frees only the VIP", () => {
    const network = { ...three.network, vip: "192.168.1.99" };
    const nodes = three.nodes.map((node) => ({ ...node, address: "192.168.1.9" }));
    const moved = { ...three, network, nodes };
    const changed = (ledger: Ledger) => findChangedAddresses(ledger, moved).map(({ who }) => who);
    const all = nodes.map(({ name }) => name);
    expect(changed(clearLedger(created))).toEqual(all);
    expect(changed(releaseLeases(created, created.leases.slice(1)))).toEqual(["the VIP", ...all.slice(0, 1)]);
    expect(changed(releaseLeases(created, created.leases))).toEqual([]);
    expect(changed(quarantineNodes(created, three.nodes, SINCE))).toEqual(["the VIP"]);
  });
});

describe("an unfinished operation", () => {
  const three = castle(3, 1);
  const [name = ""] = three.nodes.map((node) => node.name);

  it.each([
    ["a half-removed node", { verb: "replace", node: name }, true],
    ["a control plane that is being wiped", { verb: "ghosts", node: name }, true],
    ["nodes that are being removed", { verb: "scale", controlPlanes: 1, workers: 1, leaving: [name] }, true],
    [
      "nodes that are no longer in castle.yaml",
      { verb: "scale", controlPlanes: 3, workers: 1, leaving: ["x"] },
      false,
    ],
  ] as const)("for %s (%j) blocks other operations: %s", (_, unfinished, keeps) => {
    const ledger = setUnfinished(EMPTY_LEDGER, unfinished);
    expect(findInterrupted(ledger, three)).toEqual(keeps ? unfinished : undefined);
  });

  it("is cleared when the cluster is up or all nodes are wiped", () => {
    const ledger = setUnfinished(markRemoved(EMPTY_LEDGER, "fortress-w-1"), { verb: "replace", node: name });
    for (const over of [recordCompletion(ledger, three), clearLedger(ledger)]) {
      expect(over).toMatchObject({ missing: [] });
      expect(over.unfinished).toBeUndefined();
    }
  });

  it("ends when its node is removed, and the node stays marked as missing through another cure", () => {
    const ledger = markRemoved(setUnfinished(EMPTY_LEDGER, { verb: "replace", node: name }), name);
    expect(findInterrupted(ledger, three)).toBeUndefined();
    const cured = setUnfinished(setUnfinished(ledger, { verb: "ghosts", node: "fortress-cp-2" }), undefined);
    expect(cured.missing).toEqual([name]);
    expect(markRemoved(cured, name).missing).toEqual([name]);
  });
});

describe("the recorded edits of castle.yaml", () => {
  const [three, five, seven] = ["count: 3\n", "addresses: [five]\n", "addresses: [seven]\n"];
  const there = recordEdit(recordEdit(EMPTY_LEDGER, { before: three, after: five }), {
    before: five,
    after: seven,
  });

  it("yield all earlier texts, newest first", () => {
    expect(previousTexts(there, seven)).toEqual([five, three]);
    expect(previousTexts(there, five)).toEqual([three]);
  });

  it("yield nothing for a text that was edited by hand", () => {
    expect(previousTexts(there, `${seven}# mine\n`)).toEqual([]);
  });

  it("still yield the earlier texts after an edit is reverted and made again", () => {
    const back = recordEdit(there, { before: seven, after: three });
    expect(previousTexts(back, seven)).toEqual([five, three]);
    expect(previousTexts(recordEdit(back, { before: three, after: five }), five)).toContain(three);
  });

  it("are limited to eight", () => {
    const many = Array.from({ length: 20 }, (_, index) => ({ before: `${index}`, after: `${index + 1}` }));
    expect(previousTexts(many.reduce(recordEdit, EMPTY_LEDGER), "20")).toHaveLength(8);
  });

  it("have no duplicate when an interrupted edit is repeated", () => {
    expect(recordEdit(there, { before: five, after: seven })).toEqual(there);
  });

  it("survive a reset", () => {
    expect(previousTexts(clearLedger(there), seven)).toEqual([five, three]);
  });
});

it("the ledger never lists an address twice across leases and quarantine", () => {
  const moves = array(record({ planes: constantFrom(1, 3, 5, 7), workers: integer({ min: 0, max: 3 }) }), {
    maxLength: 8,
  });
  const walk = property(moves, (sizes) => {
    let [now, ledger] = [castle(3, 1), recordCompletion(EMPTY_LEDGER, castle(3, 1))];
    for (const { planes, workers } of sizes) {
      const next = castle(planes, workers);
      const gone = now.nodes.filter(({ name }) => next.nodes.every((node) => node.name !== name));
      ledger = recordCompletion(quarantineNodes(ledger, gone, SINCE), next);
      now = next;
      const held = [...ledger.leases, ...ledger.quarantine].map(({ address }) => address);
      expect(new Set(held).size).toBe(held.length);
      expect(ledger.leases).toHaveLength(next.nodes.length);
    }
  });
  expect(() => assert(walk)).not.toThrow();
});

const NOTE = { verb: "replace", node: "fortress-cp-1" } as const;

async function emptyHome() {
  const folder = await mkdtemp(join(tmpdir(), "castle-ledger-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  return { ledger: join(folder, "ledger.json") };
}

test("a failed operation is recorded as unfinished, unless the quorum check refused it", async () => {
  const home = await emptyHome();
  const fails = (code: "lifecycle/quorum" | "lifecycle/timed-out") =>
    trackOperation(home, NOTE, () => Promise.reject(new CastleError(code, { message: "no" })));
  await expect(fails("lifecycle/quorum")).rejects.toThrow("no");
  expect((await readLedger(home)).unfinished).toBeUndefined();
  await expect(fails("lifecycle/timed-out")).rejects.toThrow("no");
  expect((await readLedger(home)).unfinished).toEqual(NOTE);
  await expect(fails("lifecycle/quorum")).rejects.toThrow("no");
  expect((await readLedger(home)).unfinished).toEqual(NOTE);
});

test("a missing node stays missing, whatever operation follows", async () => {
  const home = await emptyHome();
  await changeLedger(home, (ledger) => markRemoved(ledger, "fortress-w-1"));
  await trackOperation(home, { verb: "ghosts", node: "fortress-cp-1" }, async () => undefined);
  await changeLedger(home, (ledger) => setUnfinished(ledger, undefined));
  expect(await readLedger(home)).toEqual({ ...EMPTY_LEDGER, missing: ["fortress-w-1"] });
});

test("an operation is recorded as unfinished from its start until the record is cleared", async () => {
  const home = await emptyHome();
  await trackOperation(home, NOTE, async () => {
    expect((await readLedger(home)).unfinished).toEqual(NOTE);
  });
  expect((await readLedger(home)).unfinished).toEqual(NOTE);
});
