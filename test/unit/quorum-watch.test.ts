import type { sendUnaryData } from "@grpc/grpc-js";
import { expect, it } from "vitest";
import { poll } from "../../src/support/poll.ts";
import { TalosClient } from "../../src/clients/talos/client.ts";
import { useManualClock } from "../fixtures/manual-clock.ts";
import { QuorumWatch } from "../fixtures/quorum-watch.ts";
import { credentials, fakeNode } from "../fixtures/talos/node.ts";

it("a watcher that was paused does not report a loss of quorum", async () => {
  const advance = useManualClock();
  let answers = 0;
  const EtcdMemberList = (_: unknown, reply: sendUnaryData<object>) => {
    answers += 1;
    reply(null, { messages: [{ members: [] }] });
  };
  const node = await fakeNode({ machine: { EtcdMemberList } });
  const endpoint = { host: "127.0.0.1", port: node.port };
  const watch = new QuorumWatch([new TalosClient({ endpoint, credentials: credentials("fortress") })]);
  const answered = (count: number) =>
    poll(async () => answers >= count || undefined, {
      interval: 10,
      timeout: 60_000,
      onTimeout: () => new Error("the node was not asked"),
    });
  await answered(2);
  watch.longest();
  // The whole thread, as on a machine that gives it no core.
  advance(4_000);
  await answered(answers + 2);
  expect(watch.longest()).toBeLessThan(2_500);
  await watch.stop();
  node.stop();
});
