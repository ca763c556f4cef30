import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { documents } from "../../../src/cli/documents.ts";
import type { CastleCommand } from "../../e2e/castle-command.ts";
import { RECORDS } from "../../fixtures/data/workloads.ts";
import { Applications } from "../../e2e/data/applications.ts";
import { createAdoptedCluster, FILE_APPS } from "../../e2e/data/clusters.ts";
import { startS3Server } from "../../fixtures/s3-server.ts";
import type { SharedCluster } from "../shared-cluster.ts";

export const NAMES = FILE_APPS.map(({ name }) => name);
export const FILE_CLAIMS = NAMES.map((name) => `apps/${name}`);
export const EVERYTHING = { include: ["*/*"], exclude: [RECORDS] };
export const BUCKET = "s3://backups/data";
export const RESTORE = ["restore", "newest", "--yes"];
/** What `castle adopt` printed. */
export const ADOPTION = "adoption.txt";

/** An adopted control plane and two workers with CloudNativePG, local volumes, and a CSI driver. */
export const data: SharedCluster = {
  name: "t-data",
  async create(castle) {
    await writeFile(join(castle.folder, ADOPTION), await createAdoptedCluster(castle));
    await new Applications(castle, NAMES).fill();
  },
};

/** Changes every application's data first, so that an older backup differs. @returns the data from just before it */
export async function backUp(castle: CastleCommand, ...flags: string[]) {
  const apps = new Applications(castle, NAMES);
  await apps.change();
  const saved = await apps.read();
  return { saved, backup: await castle.ask(documents.CastleBackup, "backup", ...flags) };
}

export function readClaim(castle: CastleCommand, name: string, field: string): Promise<string> {
  return castle.kubectl("-n", "apps", "get", `pvc/${name}`, `-o=jsonpath={.spec.${field}}`);
}

/** Moves the backups to a bucket that lasts until the end of the test. */
export async function useBucket(castle: CastleCommand) {
  const s3 = await startS3Server();
  onTestFinished(s3.stop);
  Object.assign(castle.env, s3.environment);
  // Only on leap days, so that the test decides which backup is the newest.
  await castle.editSpec(["backup"], { to: BUCKET, schedule: "0 0 29 2 *", volumes: EVERYTHING });
  await castle.run("up", "--yes");
  return s3;
}
