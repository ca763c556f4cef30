import { CastleCommand } from "../test/e2e/castle-command.ts";
import { nodesOf, waitForStatus } from "../test/e2e/cluster.ts";
import { GhostInjector } from "../test/e2e/ghost-injector.ts";
import { prepareByHand, warmPageCache } from "./alternating.ts";
import { withCleanup } from "./ending.ts";
import { createByHand } from "./create-by-hand.ts";
import type { Section } from "./section.ts";
import { curedShape, queryGhosts, waitForGhost } from "../test/e2e/ghosts.ts";

/**
 * A member under another name on a node's address, made again and again in one castle: how soon it is named and gone,
 * against five Ready nodes by hand.
 */
export const ghostsSection: Section = {
  name: "ghosts",
  title: "A ghost: another etcd member name at the same address",
  measure: async (bench) => {
    const { folder, runs, tell, signal } = bench;
    const hand = await prepareByHand(bench);
    const byHand: number[] = [];
    for (let run = 1; run <= runs; run += 1) {
      await warmPageCache(folder, signal);
      byHand.push((await createByHand(hand)).ready);
    }
    const castle = await CastleCommand.prepare("bench-ghosts");
    return withCleanup(
      async () => {
        await castle.spec("nodes: { controlPlanes: { count: 3 }, workers: { count: 0 } }\n");
        await castle.run("up", "--install-tools");
        const nodes = await nodesOf(castle);
        const injector = new GhostInjector(castle, nodes);
        const [, node] = nodes;
        if (node === undefined) throw new Error("the cluster has no second control plane");
        const healthy: number[] = [];
        const verdicts: number[] = [];
        const cures: number[] = [];
        for (let run = 1; run <= runs; run += 1) {
          signal.throwIfAborted();
          await waitForStatus(castle, (found) => found.healthy, `healthy before ghost ${run}`);
          // The Node of the last ghost may just become one of its own.
          await castle.run("ghosts", "--cure", "--yes");
          healthy.push((await queryGhosts(castle)).milliseconds / 1000);
          await injector.samePeer(node, "old-cp-2");
          verdicts.push((await waitForGhost(castle, "G2")).milliseconds / 1000);
          const { milliseconds } = await castle.ask(curedShape, "ghosts", "--cure", "--yes");
          cures.push(milliseconds.cure / 1000);
          tell(`ghost ${run} of ${runs}: verdict ${milliseconds.verdict} ms, cure ${milliseconds.cure} ms`);
        }
        return [
          { what: "no ghosts, reported", unit: "s" as const, values: healthy, byHand, wanted: "at most 5 s" },
          { what: "ghost detected", unit: "s" as const, values: verdicts, byHand, wanted: "at most 5 s" },
          { what: "ghost removed", unit: "s" as const, values: cures, byHand, wanted: "at most 60 s" },
        ];
      },
      () => castle.remove(),
    );
  },
};
