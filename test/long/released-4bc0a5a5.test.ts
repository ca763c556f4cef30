import { describe } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { testMoveFrom } from "./released-move.ts";

describe.skipIf(!canRunLab)("a cluster that 4bc0a5a5 created", () => {
  testMoveFrom("4bc0a5a5");
});
