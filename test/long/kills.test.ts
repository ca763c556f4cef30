import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { findLabLeftovers } from "../../src/lab/machine/lab-leftovers.ts";
import { CastleCommand } from "../e2e/castle-command.ts";
import { waitForStatus } from "../e2e/cluster.ts";
import { killUp } from "../e2e/killed-up.ts";
import { SeededRandom } from "../e2e/seed.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { selectMoments } from "../fixtures/sampling.ts";

const KILLS = 10;
/** Milliseconds: the longest that `castle up` takes until the API responds. */
const MAX_UP_MS = 30_000;
const seed = new SeededRandom();
const isSelected = selectMoments();

describe.skipIf(!canRunLab)(`castle up, killed repeatedly (CASTLE_TEST_SEED=${seed.value})`, () => {
  let castle: CastleCommand;

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-long");
    await castle.spec("");
  });

  afterAll(async () => {
    await castle.remove();
  });

  it.each([1, 2, 3])("converges after %i rounds of kills, down in between", async () => {
    for (let kill = 0; kill < KILLS; kill++) {
      // Drawn for every moment, so that a moment has the same delay in every selection.
      const delay = seed.next(MAX_UP_MS);
      if (!isSelected(kill)) continue;
      const { killed } = await killUp(castle, { after: /^…/, delay });
      // It stood before its moment came: the next kill is of an `up` that has little to do.
      if (!killed) await waitForStatus(castle, ({ healthy }) => healthy, "healthy after an up that ended");
    }
    await castle.run("up", "--install-tools");
    const { nodes, etcd } = await waitForStatus(castle, ({ healthy }) => healthy, "healthy");
    expect(nodes).toHaveLength(5);
    expect(etcd.voters).toHaveLength(3);
    await castle.run("down", "--yes");
    expect(await findLabLeftovers({ lab: "t-long", states: castle.labs.states })).toEqual([]);
  });

  it("can be followed by a down that is killed repeatedly and leaves nothing", async () => {
    await castle.run("up", "--install-tools");
    for (let kill = 0; kill < 3; kill++) {
      const down = castle.start("down", "--yes");
      const timer = setTimeout(() => down.kill("SIGKILL"), seed.next(1500));
      await down;
      clearTimeout(timer);
    }
    await castle.run("down", "--yes");
    expect(await findLabLeftovers({ lab: "t-long", states: castle.labs.states })).toEqual([]);
  });
});
