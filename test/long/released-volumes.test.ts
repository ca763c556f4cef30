import { describe } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { testVolumesFrom } from "./released-volumes.ts";

describe.skipIf(!canRunLab)("the volumes that de5d05f8 has backed up", () => {
  testVolumesFrom("de5d05f8", { notes: "castle" });
});

describe.skipIf(!canRunLab)("the volumes that 2604a265 has backed up", () => {
  testVolumesFrom("2604a265", { notes: "castle", photos: "" }, 'backup: { volumes: { include: ["*/*"] } }\n');
});
