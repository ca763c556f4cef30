import { describe, expect, it } from "vitest";
import { canRunLab } from "../../fixtures/parts.ts";
import { Applications } from "../../e2e/data/applications.ts";
import { useCluster } from "../scenario.ts";
import { backUp, data, NAMES } from "./cluster.ts";

describe.skipIf(!canRunLab)("castle replace", () => {
  const castle = useCluster(data);
  const apps = new Applications(castle, NAMES);

  it("keeps the files and rows that are newer than the backup", async () => {
    await backUp(castle);
    await apps.change();
    const current = await apps.read();
    const { node } = await apps.findInstance();
    await castle.run("replace", node, "--yes");
    await apps.expectData(current);

    // The former PersistentVolumes of the CSI driver remain, but have no data that could stop the next command.
    const { stdout, stderr } = await castle.try("replace", node, "--dry-run");
    expect(stdout + stderr).toContain("returns with every write");
    expect(stdout + stderr).not.toContain("cannot be saved");
  });
});
