import { formatId } from "../../clients/kubernetes/model/meta.ts";
import { Pods } from "../../clients/kubernetes/model/pod.ts";
import { type Api, list } from "../../clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims } from "../../clients/kubernetes/model/storage.ts";
import { ALL_CLAIMS } from "../../spec/defaults.ts";
import { withApiRetry } from "../../cluster/infrastructure/cluster-access.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { runStep } from "../../support/journal/step.ts";
import { tryPoll } from "../../support/poll.ts";
import type { PlanDrill } from "../backup/verify/verify-backup.ts";
import { judgeApplications, type TwinObservation, type JudgedApplication } from "./judge-applications.ts";
import { reportTwin } from "./run-twin.ts";
import { planTwin, type Twin, withTwin } from "./twin.ts";
import type { DrilledApplication } from "../backup/documents.ts";

const STEP = { id: "rehearsal", title: "Applications on a twin in a lab" };

/** `castle backup verify --apps`. @throws CastleError as `planTwin`, backup/unproven */
export const planDrill: PlanDrill = async (context, source, { timeout, installTools }) => {
  const own = { ...context, report: reportTwin(context.report) };
  const hint = "run the command without --apps";
  const plan = await planTwin(own, { ...source, volumes: [ALL_CLAIMS], startsEmpty: true, hint });
  if (!plan.hasAllNodes) {
    const message = "The backup has nodes that castle.yaml lacks, so their pods would not start on the twin";
    throw new CastleError("backup/unproven", { message, hint: "castle backup verify --new --apps" });
  }
  const watch = async (twin: Twin) => {
    const since = Date.now();
    return watchApplications(twin, await twin.start(), { saved: plan.pods, since });
  };
  const options = { command: "backup verify --apps", timeout, installTools };
  return () => runStep(context.report, STEP, () => withTwin(own, plan, options, watch));
};

export interface WatchedApplications {
  readonly applications: readonly DrilledApplication[];
  readonly incomplete: boolean;
}

/** Waits until every application has started, or for twice the timeout. */
export async function watchApplications(
  twin: Twin,
  api: Api,
  known: Pick<TwinObservation, "saved" | "since">,
): Promise<WatchedApplications> {
  const { run, volumes } = twin;
  const [{ signal }, lostImages] = [run, twin.lostImages.map(({ object }) => object)];
  let judged: readonly JudgedApplication[] = [];
  const check = async () => {
    const [pods, lacks] = [await list(api, Pods, { signal }), await twin.listUntestable()];
    const claims = await list(api, PersistentVolumeClaims, { signal });
    const bound = new Map(claims.map((claim) => [formatId(claim), claim.spec.volumeName]));
    judged = judgeApplications({ ...known, pods, volumes, bound, lacks, lostImages });
    const waiting = judged.flatMap(({ name, isPending }) => (isPending === true ? name : [])).join(", ");
    if (waiting !== "") run.report({ type: "progress", id: STEP.id, message: `waiting for ${waiting}` });
    return waiting === "" || undefined;
  };
  await tryPoll(() => withApiRetry(run, check), { interval: 2_000, timeout: 2 * run.timeout, signal });
  const applications = judged.map(({ isPending: _isPending, ...application }) => application);
  return { applications, incomplete: applications.some(({ fails }) => fails) };
}
