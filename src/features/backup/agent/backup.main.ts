// Takes one scheduled backup. `castle health` shows the termination message of one that fails.
import { writeFile } from "node:fs/promises";
import {
  type PingResult,
  probePing,
  sendPing,
  warnOfPing,
  withholdPing,
} from "../../../cluster/backup/files/ping.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { StepEvent } from "../../../support/journal/step.ts";
import { TEST_LOCATION, testLocation } from "../../../cluster/backup/schedule/location-test.ts";
import {
  openStorage,
  readSettings,
  takeScheduledBackup,
} from "../../../cluster/backup/schedule/scheduled-backup.ts";
import { Secret } from "../../../support/secret.ts";
import { SETTINGS_FOLDER, TEST_PING, TEST_RECEIVERS } from "../../../cluster/backup/schedule/settings.ts";
import { notify } from "../../../cluster/backup/schedule/notification.ts";
import { Notifier } from "../../../cluster/backup/schedule/notifier.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import type { WrittenBackup } from "../../../cluster/backup/files/store-backup.ts";
import { describeIncomplete } from "../../../cluster/backup/volumes/write-backup.ts";
import { openClusterApi } from "./cluster-api.ts";

const TERMINATION_LOG = "/dev/termination-log";

const now = () => new Date();

function report(event: StepEvent): void {
  if (event.type === "finished") process.stdout.write(`${event.id}: ${event.detail ?? "done"}\n`);
  if (event.type === "warning") process.stdout.write(`warning: ${event.message}\n`);
}

async function recordFailure(message: string, hint?: string): Promise<void> {
  process.exitCode = 1;
  process.stdout.write(`${message}\n${hint === undefined ? "" : `  ${hint}\n`}`);
  // The kubelet keeps only the end of a longer message.
  await writeFile(TERMINATION_LOG, Buffer.from(message).subarray(0, 4_096));
}

/** `castle alerts test` and the metrics read the result from the termination message. */
function record(result: PingResult): Promise<void> {
  return writeFile(TERMINATION_LOG, JSON.stringify(result));
}

/** @returns undefined if the backup has failed, or lacks a selected volume */
async function backUp(signal: AbortSignal): Promise<WrittenBackup | undefined> {
  let api: KubernetesApi | undefined;
  let notifier: Notifier | undefined;
  const fail = (message: string, hint?: string) =>
    Promise.all([recordFailure(message, hint), notifier?.reportFailure(api, message)]);
  // Not after the cleanup, which may outlast the pod's grace period.
  const reportStop = () => void notifier?.reportFailure(api, "its pod was stopped");
  signal.addEventListener("abort", reportStop);
  try {
    const job = process.env["JOB_NAME"] ?? "";
    notifier = new Notifier({ settings: await readSettings(SETTINGS_FOLDER), job, report, now });
    api = await openClusterApi();
    await notifier.reportKilledAttempt(api);
    const backup = await takeScheduledBackup({
      api,
      folder: SETTINGS_FOLDER,
      node: process.env["NODE_NAME"] ?? "",
      report,
      now,
      signal,
    });
    const { name, volumes } = backup;
    for (const { claim, excluded, reason = "backup.volumes does not select it" } of volumes?.foreign ?? []) {
      if (excluded !== true && claim !== "unclaimed")
        report({ type: "warning", message: `${claim} is not protected: ${reason}` });
    }
    const withheld = withholdPing(backup);
    // The metrics report it, so it is recorded without `backup.ping` too.
    if (withheld !== undefined) await record(withheld);
    if (volumes === undefined || volumes.missing.length === 0) {
      await notifier.reportGaps(withheld);
      return backup;
    }
    // A claim may have lost its data while another one could not be read.
    const loss = withheld?.state === "withheld" ? withheld.loss : undefined;
    await fail(`${describeIncomplete(name, volumes)}${loss === undefined ? "" : `; ${loss}`}`);
  } catch (error) {
    await (error instanceof CastleError
      ? fail(`${error.message} (${error.code})`, error.hint)
      : fail(String(error)));
  } finally {
    signal.removeEventListener("abort", reportStop);
    api?.close();
  }
  return undefined;
}

async function ping(call: (url: Secret, token?: Secret) => Promise<PingResult>): Promise<void> {
  const { ping: url, pingToken } = await readSettings(SETTINGS_FOLDER);
  if (url === undefined) return;
  const result = await call(new Secret(url), pingToken === undefined ? undefined : new Secret(pingToken));
  if ("reason" in result) report(warnOfPing(result));
  else process.stdout.write(`ping: ${result.state}\n`);
  await record(result);
}

async function testReceivers(): Promise<void> {
  const settings = await readSettings(SETTINGS_FOLDER);
  const deliveries = await notify(settings, {
    alert: "Test",
    summary: `This is a test of the alerts of cluster ${settings.manifest.castle}`,
    description: "castle alerts test has sent it. No action is needed.",
  });
  await writeFile(TERMINATION_LOG, JSON.stringify(deliveries));
}

async function writeToLocation(signal: AbortSignal): Promise<void> {
  const settings = await readSettings(SETTINGS_FOLDER);
  const storage = await openStorage({ folder: SETTINGS_FOLDER, now: () => new Date(), signal }, settings);
  const result = await testLocation(storage, settings.manifest.castle, signal);
  await writeFile(TERMINATION_LOG, JSON.stringify(result));
}

const stop = new AbortController();
process.once("SIGTERM", () => stop.abort());
if (process.argv.includes(TEST_PING)) {
  await ping((url) => probePing(url, stop.signal));
} else if (process.argv.includes(TEST_RECEIVERS)) {
  await testReceivers();
} else if (process.argv.includes(TEST_LOCATION)) {
  await writeToLocation(stop.signal);
} else {
  const backup = await backUp(stop.signal);
  if (backup !== undefined) {
    await ping((url, token) => sendPing(url, backup, stop.signal, token)).catch(() =>
      report(warnOfPing({ state: "failed", reason: "an unexpected error" })),
    );
  }
}
