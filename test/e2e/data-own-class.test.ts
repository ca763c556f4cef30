import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { documents } from "../../src/cli/documents.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { CastleCommand } from "./castle-command.ts";
import { Applications } from "./data/applications.ts";
import { createOwnCluster, SETUP_TIMEOUT_MS } from "./data/clusters.ts";

describe.skipIf(!canRunLab)("CloudNativePG on castle's own class", () => {
  let castle: CastleCommand;

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-cnpg");
    await createOwnCluster(castle);
  }, SETUP_TIMEOUT_MS);
  afterAll(() => castle.remove());

  it("finds the database on the disks if its claims could not be saved", async () => {
    const apps = new Applications(castle);
    await apps.fill();
    const data = await apps.read();
    await castle.run("stop", "--yes");
    await castle.run("down", "--yes");
    await castle.run("up");
    await apps.expectData(data);
  });

  it("keeps every row through down and up, without a backup", async () => {
    const apps = new Applications(castle);
    const data = await apps.read();
    await castle.run("down", "--yes");
    await castle.run("up");
    await apps.expectData(data);
    expect((await castle.ask(documents.CastleBackups, "backup", "list")).backups).toEqual([]);
  });
});
