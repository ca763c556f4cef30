import { describe, it } from "vitest";
import { canRunLab } from "../../fixtures/parts.ts";
import { Applications } from "../../e2e/data/applications.ts";
import { useCluster } from "../scenario.ts";
import { data, NAMES } from "./cluster.ts";

describe.skipIf(!canRunLab)("the data", () => {
  const castle = useCluster(data);
  const apps = new Applications(castle, NAMES);

  it("returns from rebuild without a backup", async () => {
    await apps.change();
    const saved = await apps.read();
    await castle.run("rebuild", "--yes");
    await apps.expectData(saved);
  });
});
