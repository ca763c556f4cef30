import { describe } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { testMoveFrom } from "./released-move.ts";

describe.skipIf(!canRunLab)("a cluster that 2604a265 created", () => {
  testMoveFrom("2604a265");
});
