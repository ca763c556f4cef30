import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { documents } from "../../src/cli/documents.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { testTeardown } from "./test-teardown.ts";
import { CLAIM, Database, expectError, listVolumes, THREE_NODES } from "./volumes/database.ts";

const NAME = "t-volumes";

describe.skipIf(!canRunLab)("the volume of a database", () => {
  let castle: CastleCommand;
  let database: Database;

  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    await castle.spec(`${THREE_NODES}storage: { size: 1GiB }\n`);
    await castle.run("up", "--install-tools");
    database = new Database(castle);
    await database.create();
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("outlives a claim that Flux prunes, and is not replaced while its node is cordoned", async () => {
    const node = await database.findNode();
    await castle.run("app", "remove", "db", "--yes");
    expect(await listVolumes(castle)).toMatchObject([{ claim: CLAIM, node, state: "no-claim" }]);
    await castle.kubectl("cordon", node);
    await database.deploy();
    await expect.poll(() => castle.kubectl("-n", "db", "get", "pvc"), EVENTUALLY).toContain("Bound");
    await castle.kubectl("uncordon", node);
    await database.expectIntact();
  });

  it("is backed up and verified while the database writes", async () => {
    const { name, proof } = await database.whileWriting(() => database.backUp("verify", "--new"));
    expect(proof).toMatchObject({ proved: true, volumes: { same: [CLAIM], failed: [] } });
    expect(await listVolumes(castle)).toMatchObject([{ state: "in-use", backup: { name } }]);
    const dump = await castle.run(
      "volumes",
      "restic",
      "--",
      "dump",
      "latest",
      `/var/mnt/castle/volumes/${CLAIM}/dump.sql`,
    );
    expect(database.backedUp.filter((id) => !dump.includes(id))).toEqual([]);
  });

  it("moves to another node while the database writes", async () => {
    const target = await database.findOtherNode();
    await database.whileWriting(() => castle.run("volumes", "move", CLAIM, "--to", target, "--yes"));
    await database.expectIntact();
    expect(await listVolumes(castle)).toMatchObject([{ node: target, state: "in-use" }]);
  });

  it("keeps its newer data and its new node when the cluster is restored", async () => {
    await castle.run("restore", "newest", "--yes");
    await database.expectIntact();
  });

  it("is overwritten by a restore on request", async () => {
    await castle.run("restore", "newest", "--yes", "--overwrite-volumes");
    await database.expectStateOfBackup();
  });

  it("keeps its node from being removed, until it is deleted by name", async () => {
    await castle.run("volumes", "move", CLAIM, "--to", `${NAME}-worker-2`, "--yes");
    await database.expectIntact();
    await expectError(castle, "volume/in-use", "volumes", "delete", CLAIM, "--yes");
    await castle.run("app", "remove", "db", "--yes");
    await expectError(castle, "volume/node-has-data", "scale", "--workers=1", "--yes");
    await castle.run("volumes", "delete", CLAIM, "--yes");
    await castle.run("scale", "--workers=1", "--yes");
    expect(await castle.ask(documents.CastleVolumes, "volumes")).toMatchObject({
      volumes: [],
      disks: [{ node: `${NAME}-worker-1` }],
    });
  });

  testTeardown(() => castle);
});
