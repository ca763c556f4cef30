import { status } from "@grpc/grpc-js";
import { expect, it } from "vitest";
import type { EtcdMember } from "../../../clients/talos/etcd.ts";
import { respondWith, fakeCastles } from "../../../../test/fixtures/talos/fake-castle.ts";
import { credentials } from "../../../../test/fixtures/talos/node.ts";
import { LearnerPromotion } from "./learner-promotion.ts";

const createCastle = fakeCastles();

function member(number: number, change: Partial<EtcdMember> = {}): EtcdMember {
  return {
    id: String(number).padStart(16, "0"),
    name: `fortress-cp-${number}`,
    peerUrls: [`https://192.168.1.21${number}:2380`],
    learner: false,
    ...change,
  };
}

type Reply = (error: object | null, answer?: object) => void;

/** @param leaders the leader that each control plane reports; undefined: its machine is off */
async function promotionOf(leaders: readonly (string | undefined)[], refusal?: string) {
  const asked: string[] = [];
  const { run, clients } = await createCastle(({ role, name }) => {
    const number = Number(name.slice(-1));
    const leader = leaders[number - 1];
    if (role === "worker" || leader === undefined) return undefined;
    return {
      machine: {
        EtcdStatus: respondWith(() => ({ memberStatus: { memberId: `${number}`, leader, isLearner: true } })),
      },
      etcd: {
        MemberPromote: ({ request }: { request: { ID: string } }, reply: Reply) => {
          asked.push(`${name}: ${request.ID}`);
          if (refusal === undefined) reply(null, {});
          else reply({ code: status.FAILED_PRECONDITION, details: refusal });
        },
      },
    };
  });
  const promotion = new LearnerPromotion(run, clients, () => Promise.resolve(credentials("fortress")));
  return { promotion, asked };
}

it("asks a voter to promote a learner", async () => {
  const { promotion, asked } = await promotionOf(["1", "1", "1"]);
  promotion.offer([member(1), member(2), member(3, { learner: true })]);
  await promotion.settled();
  expect(asked).toEqual(["fortress-cp-1: 3"]);
  await promotion.end();
});

it("asks the next voter if one is powered off, and does not retry a rejected promotion", async () => {
  const refusal = "etcdserver: can only promote a learner member which is in sync with leader";
  const { promotion, asked } = await promotionOf([undefined, "2", "2"], refusal);
  promotion.offer([member(1), member(2), member(3, { learner: true })]);
  await promotion.settled();
  expect(asked).toEqual(["fortress-cp-2: 3"]);
  await promotion.end();
});

it("skips learners that are powered off, leaderless, not started or from another cluster", async () => {
  const { promotion, asked } = await promotionOf(["1", undefined, "0"]);
  for (const learner of [
    member(2, { learner: true }),
    member(3, { learner: true }),
    member(3, { learner: true, name: "" }),
    member(3, { learner: true, name: "stranger" }),
  ]) {
    promotion.offer([member(1), learner]);
    await promotion.settled();
  }
  expect(asked).toEqual([]);
  await promotion.end();
});
