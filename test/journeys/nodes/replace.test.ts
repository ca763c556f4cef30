import { describe, expect, it } from "vitest";
import { killCommand } from "../../fixtures/kill-command.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { bootsOf, nodesOf } from "../../e2e/cluster.ts";
import { SeededRandom } from "../../e2e/seed.ts";
import { useCluster } from "../scenario.ts";
import { bare, countMembers, MIN_STEP_EVENTS, NAME, plan } from "./cluster.ts";

const seed = new SeededRandom();

describe.skipIf(!canRunLab)(`castle replace (CASTLE_TEST_SEED=${seed.value})`, () => {
  const castle = useCluster(bare);

  it("plans to remove and then add a dead control plane, with the quorum at each step", async () => {
    await castle.run("lab", "power", "cut", `${NAME}-cp-2`);
    const { allowed, edit, quorum } = await plan(castle, "replace", `${NAME}-cp-2`);
    expect({ allowed, edit }).toEqual({ allowed: true, edit: [] });
    expect(quorum.map(({ before, verdict }) => [before.voters, before.healthy, verdict])).toEqual([
      [3, 2, "safe"],
      [2, 2, "safe"],
    ]);
  });

  it("refuses to replace another control plane meanwhile, and changes nothing", async () => {
    const nodes = (await nodesOf(castle)).filter(({ name }) => name !== `${NAME}-cp-2`);
    const boots = await bootsOf(castle, nodes);
    const { exitCode, stdout } = await castle.try("replace", `${NAME}-cp-1`, "--yes", "-o", "json");
    expect(exitCode).toBe(1);
    expect(JSON.parse(stdout)).toMatchObject({ kind: "Error", code: "lifecycle/quorum" });
    expect(await bootsOf(castle, nodes)).toEqual(boots);
  });

  it("replaces the dead control plane despite a kill", async () => {
    const replace = ["replace", `${NAME}-cp-2`, "--yes"];
    expect((await killCommand(castle, replace, seed.next(MIN_STEP_EVENTS))).at).toBeDefined();
    await castle.run(...replace);
    expect(await countMembers(castle)).toEqual({ voters: 3, nodes: 4 });
  });
});
