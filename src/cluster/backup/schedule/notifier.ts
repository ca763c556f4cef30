import type { Api } from "../../../clients/kubernetes/model/read.ts";
import { STORAGE_NAMESPACE } from "../../../manifests/platform/storage/layout.ts";
import type { Report } from "../../../support/journal/step.ts";
import type { PingResult } from "../files/ping.ts";
import { findKilledAttempt, readOutlook } from "./attempts.ts";
import { type Notification, notify } from "./notification.ts";
import type { ScheduleSettings } from "../../../formats/backup/schedule.ts";

interface NotifierOptions {
  readonly settings: ScheduleSettings;
  /** The name of the pod's Job, or "". */
  readonly job: string;
  readonly report: Report;
  readonly now: () => Date;
}

/** Decides which outcomes of a scheduled backup the receivers are told. No method throws. */
export class Notifier {
  readonly #options: NotifierOptions;
  #failure: Promise<void> | undefined;

  constructor(options: NotifierOptions) {
    this.#options = options;
  }

  /** A pod that is killed cannot report that, and whatever killed it will probably kill this one too. */
  async reportKilledAttempt(api: Api): Promise<void> {
    const reason = this.#hasReceivers() ? await findKilledAttempt(api, this.#options.job) : undefined;
    if (reason === undefined) return;
    await this.#send({
      alert: "BackupFailed",
      summary: `A scheduled backup was killed (${reason}), and is being tried once more`,
      description: "For the result, run: castle health",
    });
  }

  /** Reports the first cause that it gets, unless the Job will try again. */
  reportFailure(api: Api | undefined, cause: string): Promise<void> {
    this.#failure ??= this.#reportFailure(api, cause);
    return this.#failure;
  }

  /** For a backup that is stored, but lacks a claim or has found a loss. */
  async reportGaps(result: PingResult | undefined): Promise<void> {
    if (result?.state !== "withheld") return;
    const { reason, loss } = result;
    if (reason !== loss) {
      await this.#send({
        alert: "BackupLacksClaims",
        summary: `The last scheduled backup lacks data: ${reason}`,
        description: "Add each claim to backup.volumes.include or exclude, and run castle up",
      });
    }
    if (loss === undefined) return;
    await this.#send({
      alert: "BackupFoundDataLoss",
      summary: `The last scheduled backup found a loss of data: ${loss}`,
      description: "The last full snapshot is kept. For the command that restores it, run: castle health",
    });
  }

  async #reportFailure(api: Api | undefined, cause: string): Promise<void> {
    if (!this.#hasReceivers()) return;
    const { job, now } = this.#options;
    const outlook = await readOutlook(api, job, now());
    if (outlook === "retry" || outlook === "canceled") return;
    // At the deadline, Kubernetes deletes the pod with its log.
    const hasLog = job !== "" && outlook !== "overdue";
    await this.#send({
      alert: "BackupFailed",
      summary: `The last scheduled backup failed: ${outlook === "overdue" ? "it did not finish before its deadline" : cause}`,
      description: hasLog
        ? `To read its log, run: castle kubectl -- -n ${STORAGE_NAMESPACE} logs job/${job}`
        : "For details, run: castle health",
    });
  }

  #hasReceivers(): boolean {
    return this.#options.settings.receivers !== undefined;
  }

  async #send(notification: Notification): Promise<void> {
    const { settings, report } = this.#options;
    for (const { name, result } of await notify(settings, notification)) {
      if ("reason" in result)
        report({
          type: "warning",
          message: `monitoring.receivers.${name} was not notified: ${result.reason}`,
        });
    }
  }
}
