import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { CastleCommand } from "../e2e/castle-command.ts";
import { type Node, nodesOf } from "../e2e/cluster.ts";
import { GhostInjector } from "../e2e/ghost-injector.ts";
import { waitForGhost, waitForThreeHealthy, ghostNames } from "../e2e/ghosts.ts";
import { killAtSteps } from "../fixtures/kill-command.ts";
import { canRunLab } from "../fixtures/parts.ts";

/** Starts and ends of steps that a cure of the three has at least. */
const MIN_STEP_EVENTS = 6;

describe.skipIf(!canRunLab)("kill -9 of a cure at every journal step", () => {
  let castle: CastleCommand;
  let nodes: readonly Node[];
  let injector: GhostInjector;

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-ghost-kills");
    await castle.spec("nodes: { controlPlanes: { count: 3 }, workers: { count: 0 } }\n");
    nodes = await nodesOf(castle);
    injector = new GhostInjector(castle, nodes);
    await castle.run("up", "--install-tools");
  });
  // The census is taken there.
  afterAll(() => castle.remove());

  it.each([1, 2])(
    "converges, with the data of a removed member in control plane %i of 0 to 2",
    async (index) => {
      // One of each kind of cure: a Node that is deleted, a member that is removed, a node that is made anew.
      await injector.lingeringNode("old-worker");
      await injector.removedData(injector.node(index));
      await injector.addMember("192.168.1.250", { learner: true });
      await waitForGhost(castle, "G4");
      await waitForGhost(castle, "G5");
      const steps = await killAtSteps(castle, ["ghosts", "--cure", "--yes"]);
      expect(steps.length).toBeGreaterThanOrEqual(MIN_STEP_EVENTS);
      const found = await waitForThreeHealthy(castle, "after the kills");
      expect(ghostNames(found)).toEqual([]);
      expect(found.quorum.standing).toMatchObject({ voters: 3, healthy: 3 });
      expect((await injector.members()).map(({ name }) => name).toSorted()).toEqual(
        nodes.map(({ name }) => name),
      );
      expect(await castle.kubectl("get", "nodes", "-o", "name")).not.toContain("old-worker");
    },
  );
});
