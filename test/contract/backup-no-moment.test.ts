import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { part } from "../fixtures/parts.ts";
import { count, shell } from "./backup/moment-files.ts";
import { openMomentNode } from "./backup/moment-node.ts";

const restic = await part("restic");

describe("one moment", { timeout: 300_000 }, () => {
  it.each([
    ["its pod may not be paused", ["data"], /^pod shop\/db has castle.dev\/backup-pause: "false"$/],
    ["its writer is no pod", undefined, /^something other than its pods kept writing to it$/],
  ])("is not claimed if %s, but the files are stored, and their databases named", async (_, used, reason) => {
    const node = await openMomentNode(restic);
    await shell(
      node.claims,
      "mkdir -p data/pg other; echo 17 >data/pg/PG_VERSION; echo x >data/postgres.pdf; sqlite3 data/app 'create table t(a)'",
    );
    await node.start("db", count([["data/db", 0]]), used, {
      annotations: { "castle.dev/backup-pause": "false" },
    });
    const { held } = await node.backUp();
    expect(held.map(({ consistency }) => consistency)).toEqual([
      { pointInTime: false, reason: expect.stringMatching(reason), databases: ["PostgreSQL", "SQLite"] },
      { pointInTime: true },
    ]);
    expect(await readdir(join(await node.restore(held), "data"))).toContain("db");
  });

  it("is not claimed if the copy needs more time than the pod's probe tolerates", async () => {
    const node = await openMomentNode(restic);
    await shell(node.claims, "mkdir data; head -c 200000000 /dev/zero >data/db");
    const livenessProbe = { failureThreshold: 1, timeoutSeconds: 0.01 };
    await node.start("db", count([["data/db", 0]]), ["data"], { container: { livenessProbe } });
    expect((await node.backUp()).held[0]?.consistency).toMatchObject({
      pointInTime: false,
      reason: "copying what had changed needs a pause of more than 0.005 s",
    });
    expect(await node.isFrozen("db")).toBe(false);
  });
});
