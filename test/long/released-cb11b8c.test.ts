import { describe } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { testMoveFrom } from "./released-move.ts";

describe.skipIf(!canRunLab)("a castle that cb11b8c has raised", () => {
  testMoveFrom("cb11b8c");
});
