import { describe } from "vitest";
import { canRunLab } from "../../fixtures/parts.ts";
import { testGhosts } from "../../e2e/seed-ghosts.ts";
import { useCluster } from "../scenario.ts";
import { bare } from "./cluster.ts";

describe.skipIf(!canRunLab)("three control planes", () => {
  const castle = useCluster(bare);

  testGhosts(() => castle);
});
