import { describe, expect, it } from "vitest";
import { killCommand } from "../fixtures/kill-command.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { backUp, data, NAMES, RESTORE, useBucket } from "../journeys/data/cluster.ts";
import { useCluster } from "../journeys/scenario.ts";
import { Applications } from "./data/applications.ts";

describe.skipIf(!canRunLab)("restores that do not finish at once", () => {
  const castle = useCluster(data, { isLast: true });
  const apps = new Applications(castle, NAMES);

  it("starts no application empty while a killed restore is unfinished", async () => {
    const { saved } = await backUp(castle);
    await castle.run("down", "--delete-volumes", "--yes");
    expect(await killCommand(castle, RESTORE, "finished api")).toMatchObject({ at: "finished api" });
    const { at } = await killCommand(castle, RESTORE, (line) => /^finished .*apps.photos/.test(line));
    expect(at).toBeDefined();
    expect(await apps.listEmptyStarts()).toEqual([]);
    await castle.run(...RESTORE);
    await apps.expectData(saved);
  });

  it("keeps applications waiting after a rebuild until the backups can be read", async () => {
    const s3 = await useBucket(castle);
    const { saved } = await backUp(castle, "--new-location");
    Object.assign(castle.env, { AWS_SECRET_ACCESS_KEY: "outdated" });
    expect((await castle.try("rebuild", "--yes")).stderr).toContain("volume/not-saved");
    expect((await castle.try("rebuild", "--yes", "--accept-data-loss")).stderr).toContain(
      "volume/not-restored",
    );
    Object.assign(castle.env, s3.environment);
    await castle.run("up");
    await apps.expectData(saved);
  });
});
