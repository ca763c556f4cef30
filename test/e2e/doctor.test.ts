import { afterAll, beforeAll, describe } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { BlogCastle } from "./blog-castle.ts";
import { testDoctorOnFaults, testDoctorOnHealthy } from "./broken-cluster/broken-cluster.ts";
import { CastleCommand } from "./castle-command.ts";
import { testDashboard, testDashboardOnFaults } from "./dashboard.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { testTeardown } from "./test-teardown.ts";

const NAME = "t-ward";
const INGRESS = "192.168.1.230";

/** Five nodes, because the injected network faults need separate ones. */
describe.skipIf(!canRunLab)("a cluster with faults", () => {
  let castle: CastleCommand;

  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    const blog = await BlogCastle.raise(castle);
    // The dashboard shortens its list of events only above six.
    for (let count = 0; count < 6; count += 1) await blog.publish();
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  describe("in the dashboard, while it is healthy", () => {
    testDashboard(() => castle, INGRESS);
  });

  describe("in the dashboard", () => {
    testDashboardOnFaults(() => castle);
  });

  describe("the doctor", () => {
    // All nodes have just come back from a power cut.
    testDoctorOnHealthy(() => castle);
    testDoctorOnFaults(() => castle, `clusters/${NAME}`);
  });

  testTeardown(() => castle, { hasVolumes: false });
});
