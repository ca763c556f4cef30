import { describe } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { testMoveFrom } from "./released-move.ts";

describe.skipIf(!canRunLab)("a cluster that cb11b8c created", () => {
  testMoveFrom("cb11b8c");
});
