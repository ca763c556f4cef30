import { describe, expect, it } from "vitest";
import { canRunLab } from "../../fixtures/parts.ts";
import { Applications } from "../../e2e/data/applications.ts";
import { SETUP_TIMEOUT_MS } from "../../e2e/data/clusters.ts";
import { onTwin } from "../../e2e/twin.ts";
import { useCluster } from "../scenario.ts";
import { backUp, data, NAMES } from "./cluster.ts";

describe.skipIf(!canRunLab)("a rehearsal", () => {
  const castle = useCluster(data);
  const apps = new Applications(castle, NAMES);

  it("gives a twin every file, and the rows on both instances", { timeout: SETUP_TIMEOUT_MS }, async () => {
    const { saved } = await backUp(castle);
    await castle.run("stop", "--yes");
    await onTwin(castle, async (twin) => {
      await twin.start();
      expect(twin.volumes.filter(({ reason }) => reason !== undefined)).toEqual([]);
      await new Applications({ home: twin.run.home.folder, folder: castle.folder }, NAMES).expectData(saved);
    });
    await castle.run("start");
    await apps.expectData(saved);
  });
});
