import { describe } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { testMoveFrom } from "./released-move.ts";

describe.skipIf(!canRunLab)("a castle that d1d6586 has raised", () => {
  testMoveFrom("d1d6586");
});
