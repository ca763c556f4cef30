import { describe } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { testMoveFrom } from "./released-move.ts";

describe.skipIf(!canRunLab)("a cluster that de5d05f8 created", () => {
  testMoveFrom("de5d05f8");
});
