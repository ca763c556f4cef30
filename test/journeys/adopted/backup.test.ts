import { describe, expect, it } from "vitest";
import { documents } from "../../../src/cli/documents.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { useCluster } from "../scenario.ts";
import { adopted } from "./cluster.ts";

describe.skipIf(!canRunLab)("an adopted cluster", () => {
  const castle = useCluster(adopted);

  it("has a backup that is verified", async () => {
    expect(await castle.run("backup", "verify", "--new")).toMatch(/verified/i);
    expect((await castle.ask(documents.CastleVolumes, "volumes")).volumes).toMatchObject([
      { claim: "photos/photos", protection: "backed-up", verified: { level: "cluster" } },
    ]);
  });
});
