import { describe } from "vitest";
import { canRunLab } from "../../fixtures/parts.ts";
import { testMoveFrom } from "../../long/released-move.ts";

describe.skipIf(!canRunLab)("a cluster that d7571582 created", () => {
  testMoveFrom("d7571582");
});
