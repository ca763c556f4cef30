import { expect, it } from "vitest";
import { encodeKeys } from "../../../../test/fixtures/simulation/world/snapshot.ts";
import { fakeCastles, respondWith, streamMessages } from "../../../../test/fixtures/talos/fake-castle.ts";
import { readEtcd } from "./read-etcd.ts";

const create = fakeCastles();
const SNAPSHOT = encodeKeys([{ key: "/registry/configmaps/shop/settings", value: "{}", revision: 1 }]);

interface Member {
  readonly index: number;
  readonly isLearner?: boolean;
  readonly isTruncated?: boolean;
  readonly gib?: number;
}

const CASES: readonly (readonly [string, readonly Member[], string])[] = [
  ["the member that is furthest ahead", [{ index: 9 }, { index: 100 }, { index: 20 }], "fortress-cp-2"],
  ["no learner", [{ index: 1 }, { index: 3, isLearner: true }, { index: 2 }], "fortress-cp-3"],
  [
    "the next member after a truncated transfer",
    [{ index: 3, isTruncated: true }, { index: 1 }, { index: 2 }],
    "fortress-cp-3",
  ],
  ["no truncated snapshot", [{ index: 1, isTruncated: true }], "backup/damaged"],
  [
    "no outdated member in place of one that is too large",
    [{ index: 9, gib: 4 }, { index: 1 }],
    "backup/too-large",
  ],
  ["nothing if no etcd responds", [], "talos/unreachable"],
];

it.each(CASES)("a backup reads %s", async (_, members, expected) => {
  const { run, clients } = await create(({ name, role }) => {
    const member = role === "controlplane" ? members[Number(name.at(-1)) - 1] : undefined;
    if (member === undefined) return {};
    const { index, isLearner, isTruncated, gib = 0 } = member;
    const memberStatus = { raftIndex: `${index}`, isLearner, dbSize: `${gib * 1024 ** 3}` };
    const bytes = isTruncated === true ? SNAPSHOT.subarray(0, -512) : SNAPSHOT;
    const EtcdSnapshot = streamMessages(() => [{ bytes }]);
    return { machine: { EtcdStatus: respondWith(() => ({ memberStatus })), EtcdSnapshot } };
  });
  const found = await readEtcd(run.castle, clients, run.signal).then(
    ({ node }) => node.name,
    ({ code }) => code,
  );
  expect(found).toBe(expected);
});
