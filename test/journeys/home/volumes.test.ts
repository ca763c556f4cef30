import { describe, expect, it } from "vitest";
import { documents } from "../../../src/cli/documents.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { testNoLeaks } from "../../e2e/test-teardown.ts";
import { runOnVolume } from "../../e2e/volumes/small-volume.ts";
import { useCluster } from "../scenario.ts";
import { home } from "./cluster.ts";

describe.skipIf(!canRunLab)("an application with a volume", () => {
  const castle = useCluster(home);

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

  testNoLeaks(() => castle);
});
