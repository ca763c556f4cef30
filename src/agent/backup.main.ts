// Takes one scheduled backup. `castle health` shows the termination message of one that fails.
import { writeFile } from "node:fs/promises";
import { CastleError } from "../errors/castle-error.ts";
import type { StepEvent } from "../journal/step.ts";
import { takeScheduledBackup } from "../lifecycle/backup/scheduled-backup.ts";
import { SETTINGS_FOLDER } from "../volumes/schedule/settings.ts";
import { describeMissing } from "../volumes/write-backup.ts";
import { openClusterApi } from "./cluster-api.ts";

function report(event: StepEvent): void {
  if (event.type === "finished") process.stdout.write(`${event.id}: ${event.detail ?? "done"}\n`);
  if (event.type === "warning") process.stdout.write(`warning: ${event.message}\n`);
}

async function fail(message: string, hint?: string): Promise<void> {
  process.exitCode = 1;
  process.stdout.write(`${message}\n${hint === undefined ? "" : `  ${hint}\n`}`);
  await writeFile("/dev/termination-log", message);
}

const stop = new AbortController();
process.once("SIGTERM", () => stop.abort());
const api = await openClusterApi();
try {
  const { name, volumes } = await takeScheduledBackup({
    api,
    folder: SETTINGS_FOLDER,
    node: process.env["NODE_NAME"] ?? "",
    report,
    now: () => new Date(),
    signal: stop.signal,
  });
  for (const { claim, excluded } of volumes?.foreign ?? []) {
    if (excluded !== true && claim !== "unclaimed")
      report({ type: "warning", message: `${claim} is not protected: backup.volumes does not select it` });
  }
  const missing = volumes?.missing.map(describeMissing) ?? [];
  if (missing.length > 0) await fail(`${name} lacks ${missing.join("; ")}`);
} catch (error) {
  await (error instanceof CastleError
    ? fail(`${error.message} (${error.code})`, error.hint)
    : fail(String(error)));
} finally {
  api.close();
}
