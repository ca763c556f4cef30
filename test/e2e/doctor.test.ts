import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { BlogCastle } from "./blog-castle.ts";
import { testDoctorOnFaults, testDoctorOnHealthy } from "./broken-cluster/broken-cluster.ts";
import { CastleCommand } from "./castle-command.ts";
import { testDashboardOnFaults } from "./dashboard.ts";
import { stopAfterFailure } from "./one-castle.ts";

const NAME = "t-ward";

/** Five nodes, because the injected network faults need separate ones. */
describe.skipIf(!canRunLab)("a castle with faults", () => {
  let castle: CastleCommand;

  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    const blog = await BlogCastle.raise(castle);
    // The dashboard shortens its list of events only above six.
    for (let count = 0; count < 6; count += 1) await blog.publish();
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  describe("in the dashboard", () => {
    testDashboardOnFaults(() => castle);
  });

  describe("the doctor", () => {
    // All nodes have just come back from a power cut.
    testDoctorOnHealthy(() => castle);
    testDoctorOnFaults(() => castle, `clusters/${NAME}`);
  });

  it("goes and leaves nothing", async () => {
    await castle.run("down", "--yes");
    await castle.run("lab", "down", "--yes");
    expect(await castle.findLeftovers()).toEqual([]);
  });
});
