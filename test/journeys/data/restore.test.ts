import { describe, expect, it } from "vitest";
import { documents } from "../../../src/cli/documents.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { Applications } from "../../e2e/data/applications.ts";
import { useCluster } from "../scenario.ts";
import { backUp, data, NAMES, RESTORE } from "./cluster.ts";

describe.skipIf(!canRunLab)("castle restore", () => {
  const castle = useCluster(data);
  const apps = new Applications(castle, NAMES);

  it("keeps newer data on the nodes through a restore", async () => {
    await backUp(castle);
    await apps.change();
    const newer = await apps.read();
    expect(await castle.ask(documents.CastleRestored, ...RESTORE)).toMatchObject({ emptyClaims: [] });
    await apps.expectData(newer);
  });
});
