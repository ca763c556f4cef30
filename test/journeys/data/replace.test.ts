import { describe, it } from "vitest";
import { canRunLab } from "../../fixtures/parts.ts";
import { Applications } from "../../e2e/data/applications.ts";
import { FILE_APPS } from "../../e2e/data/clusters.ts";
import { useCluster } from "../scenario.ts";
import { backUp, data, NAMES } from "./cluster.ts";

describe.skipIf(!canRunLab)("castle replace", () => {
  const castle = useCluster(data);
  const apps = new Applications(castle, NAMES);

  it("restores the files of a replaced worker, and keeps the other worker's newer files and rows", async () => {
    const { saved } = await backUp(castle);
    await apps.change();
    const { files, rows } = await apps.read();
    const { node } = await apps.findInstance();
    await castle.run("replace", node, "--yes");
    const expected = FILE_APPS.map((app) => [app.name, (app.node === node ? saved.files : files)[app.name]]);
    await apps.expectData({ rows, files: Object.fromEntries(expected) });
  });
});
