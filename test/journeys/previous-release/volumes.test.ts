import { describe } from "vitest";
import { canRunLab } from "../../fixtures/parts.ts";
import { testVolumesFrom } from "../../long/released-volumes.ts";

describe.skipIf(!canRunLab)("the volumes that d7571582 has backed up", () => {
  testVolumesFrom("d7571582", { notes: "castle", photos: "" }, 'backup: { volumes: { include: ["*/*"] } }\n');
});
