import { describe } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { testVolumesFrom } from "./released-volumes.ts";

describe.skipIf(!canRunLab)("the volumes that de5d05f8 has backed up", () => {
  testVolumesFrom("de5d05f8", { notes: "castle" });
});
