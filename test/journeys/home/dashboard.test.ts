import { beforeAll, describe } from "vitest";
import { canRunLab } from "../../fixtures/parts.ts";
import { testDashboard, testDashboardOnFaults } from "../../e2e/dashboard.ts";
import { testNoLeaks } from "../../e2e/test-teardown.ts";
import { useCluster } from "../scenario.ts";
import { home, INGRESS, openBlog } from "./cluster.ts";

describe.skipIf(!canRunLab)("the dashboard", () => {
  const castle = useCluster(home);

  // The dashboard shortens its list of events only above six.
  beforeAll(async () => {
    const blog = await openBlog(castle);
    for (let count = 0; count < 6; count += 1) await blog.publish();
  });

  describe("of a healthy cluster", () => {
    testDashboard(() => castle, INGRESS);
  });

  describe("during power cuts", () => {
    testDashboardOnFaults(() => castle);
  });

  testNoLeaks(() => castle);
});
