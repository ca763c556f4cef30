import { describe, expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { testMoveFrom } from "./released-move.ts";

describe.skipIf(!canRunLab)("a cluster that d1d6586 created", () => {
  testMoveFrom("d1d6586", (getCastle) => {
    it("is healthy before the move, and says how to get applications", async () => {
      const castle = getCastle();
      expect(await castle.run("status")).toContain("is healthy");
      expect((await castle.try("app", "add", "web", "--image", "web:1")).stderr).toContain("castle up");
    });
  });
});
