import { rm } from "node:fs/promises";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { documents } from "../../../src/cli/documents.ts";
import { STORAGE_NAMESPACE } from "../../../src/manifests/platform/storage/layout.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { EVENTUALLY } from "../../e2e/castle-command.ts";
import { Applications } from "../../e2e/data/applications.ts";
import { openEmptyFolder } from "../../e2e/data/clusters.ts";
import { useCluster } from "../scenario.ts";
import { BUCKET, data, NAMES, useBucket } from "./cluster.ts";

describe.skipIf(!canRunLab)("the loss of every disk and local file", () => {
  const castle = useCluster(data, { isLast: true });
  const apps = new Applications(castle, NAMES);

  it("is undone by one restore of a scheduled backup from S3, in an empty folder", async () => {
    await useBucket(castle);
    await apps.change();
    const saved = await apps.read();
    await castle.kubectl("-n", STORAGE_NAMESPACE, "create", "job", "now", "--from=cronjob/backup");
    const readJob = () => castle.kubectl("-n", STORAGE_NAMESPACE, "get", "job/now");
    const outcome = await vi.waitUntil(async () => /Complete|Failed/.exec(await readJob())?.[0], EVENTUALLY);
    expect(outcome).toBe("Complete");
    const [newest] = (await castle.ask(documents.CastleBackups, "backup", "list")).backups;
    expect(newest?.volumes).toMatchObject({ missing: [], foreign: [] });
    expect(newest?.volumes?.held).toHaveLength(NAMES.length + 1);

    await castle.run("down", "--delete-volumes", "--yes");
    const other = await openEmptyFolder(castle);
    onTestFinished(() => rm(other.folder, { recursive: true, force: true }));
    const restored = await other.ask(
      documents.CastleRestored,
      "restore",
      `${BUCKET}/${newest?.name}`,
      "--yes",
    );
    expect(restored).toMatchObject({ healthy: true, emptyClaims: [] });
    await new Applications(other, NAMES).expectData(saved);
  });
});
