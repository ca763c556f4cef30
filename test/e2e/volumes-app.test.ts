import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { documents } from "../../src/cli/documents.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { CastleCommand } from "./castle-command.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { testTeardown } from "./test-teardown.ts";
import { runOnVolume } from "./volumes/small-volume.ts";

describe.skipIf(!canRunLab)("an application with a volume", () => {
  let castle: CastleCommand;

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-notes");
    await castle.spec(`gitops: {}
storage: { size: 1GiB }
nodes: { controlPlanes: { count: 1 }, workers: { count: 1 } }
`);
    await castle.run("up", "--install-tools");
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("backs up and restores an application's volume, and keeps it when the application is removed", async () => {
    await castle.run(
      "app",
      "add",
      "notes",
      "--image=castle.local/placeholder:v1",
      "--port=8080",
      "--volume=/data:1GiB",
    );
    await runOnVolume(castle, "echo first >Grüße");
    await castle.run("backup");
    await runOnVolume(castle, "echo second >Grüße");
    await castle.run("volumes", "restore", "notes/data", "--yes");
    expect(await runOnVolume(castle, "cat Grüße")).toBe("first");
    await castle.run("app", "remove", "notes", "--yes");
    const { volumes } = await castle.ask(documents.CastleVolumes, "volumes");
    expect(volumes).toMatchObject([{ claim: "notes/data", state: "no-claim" }]);
    await castle.run("volumes", "delete", "notes/data", "--yes");
  });

  testTeardown(() => castle);
});
