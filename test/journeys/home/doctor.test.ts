import { describe } from "vitest";
import { canRunLab } from "../../fixtures/parts.ts";
import { testDoctorOnFaults, testDoctorOnHealthy } from "../../e2e/broken-cluster/broken-cluster.ts";
import { testTeardown } from "../../e2e/test-teardown.ts";
import { useCluster } from "../scenario.ts";
import { FOLDER, home } from "./cluster.ts";

describe.skipIf(!canRunLab)("the doctor", () => {
  const castle = useCluster(home, { isLast: true });

  testDoctorOnHealthy(() => castle);
  testDoctorOnFaults(() => castle, FOLDER);
  testTeardown(() => castle);
});
