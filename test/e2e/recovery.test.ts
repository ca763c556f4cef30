import { describe, expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { bare } from "../journeys/nodes/cluster.ts";
import { useCluster } from "../journeys/scenario.ts";
import { labelsOf, waitForStatus } from "./cluster.ts";
import { restartHost } from "./host-restart.ts";
import { testFailover } from "./test-failover.ts";
import { testTeardown } from "./test-teardown.ts";

describe.skipIf(!canRunLab)("a cluster that loses power", () => {
  const castle = useCluster(bare, { isLast: true });

  testFailover(() => castle, ["first", "second"]);

  it("comes back after a restart of the host", async () => {
    await castle.kubectl("label", "nodes", "--all", "--overwrite", "castle.test/wing=north");
    await restartHost(castle.labs);
    expect(
      (await castle.findLeftovers()).filter(({ kind }) => kind !== "state" && kind !== "cgroup"),
    ).toEqual([]);
    await castle.run("lab", "up");
    await waitForStatus(castle, ({ healthy }) => healthy, "healthy after a restart of the host");
    expect(await labelsOf(castle, "castle.test/wing")).toEqual(Array(4).fill("north"));
  });

  testTeardown(() => castle);
});
