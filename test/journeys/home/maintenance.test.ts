import { beforeAll, describe, expect, it } from "vitest";
import { documents } from "../../../src/cli/documents.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { BlogCastle } from "../../e2e/blog-castle.ts";
import { readStatus, show, testMaintenance } from "../../e2e/operate/maintenance.ts";
import { Database, expectError } from "../../e2e/volumes/database.ts";
import { useCluster } from "../scenario.ts";
import { home, openBlog } from "./cluster.ts";

describe.skipIf(!canRunLab)("the maintenance of a host under load", () => {
  const castle = useCluster(home);
  const database = new Database(castle);
  let blog: BlogCastle;

  beforeAll(async () => {
    blog = await openBlog(castle);
    await database.create();
    await castle.editSpec(["backup"], "off");
    return async () => {
      await castle.editSpec(["backup"], undefined);
      await database.remove();
    };
  });

  it("names the database that would stop, and changes nothing without an agreement", async () => {
    const [node, { nodes }] = await Promise.all([database.findNode(), readStatus(castle)]);
    const host = nodes.find(({ name }) => name === node)?.host ?? "";
    const { outages } = await castle.ask(
      documents.MaintenanceStarted,
      "maintenance",
      "start",
      host.toUpperCase(),
      "--dry-run",
    );
    expect(outages).toEqual([
      { workload: "StatefulSet db/postgres", reason: `its volume data-postgres-0 is on ${node}` },
    ]);
    await expectError(castle, "lifecycle/needs-yes", "maintenance", "start", host);
    await expectError(castle, "lifecycle/needs-yes", "stop");
    await expectError(castle, "command/usage", "maintenance", "start", node);
    for (const command of [["reboot"], ["stop"], ["start"], ["maintenance", "end", host]])
      await show(castle, ...command, "--dry-run");
    expect(await readStatus(castle)).toMatchObject({ healthy: true });
  });

  testMaintenance(
    ["pve2"],
    () => blog,
    () => database,
  );
});
