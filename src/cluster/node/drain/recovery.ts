import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreUnreachableApi } from "../../../support/errors/failure.ts";
import { runStep } from "../../../support/journal/step.ts";
import { type Node, Nodes } from "../../../clients/kubernetes/model/core.ts";
import { isReady } from "../../../clients/kubernetes/model/meta.ts";
import { Pods, UNFINISHED } from "../../../clients/kubernetes/model/pod.ts";
import { type Api, list } from "../../../clients/kubernetes/model/read.ts";
import { tryPoll } from "../../../support/poll.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { type Baseline, losesDisks, selectChecks } from "./baseline.ts";
import { type Readiness, readReadiness } from "./readiness.ts";

type RecoveryRun = Pick<CastleRun, "castle" | "report" | "signal" | "timeout">;

/** The error for what does not come back. A warning is for a command that has no further node to protect. */
export type RecoveryFailure = "lifecycle/timed-out" | "lifecycle/upgrade-failed" | "warning";

/** Something that is less ready than before. */
interface Shortfall {
  readonly text: string;
  /** Its node or its data is gone, so waiting does not help. */
  readonly isFinal: boolean;
}

const UNKNOWN: Shortfall = { text: "the Kubernetes API does not respond", isFinal: false };

/** Waits until everything in the baseline is ready again, and warns of what cannot be. */
export async function waitForRecovery(
  run: RecoveryRun,
  api: Api,
  baseline: Baseline,
  failure: RecoveryFailure,
): Promise<void> {
  const { report, signal, timeout } = run;
  if (baseline.items.length === 0) return;
  const names = baseline.nodes.join(", ");
  const step = {
    id: `recover-${baseline.nodes.join("-")}`,
    title: `${names}: workloads and storage recovered`,
  };
  const findShortfalls = watchShortfalls(run, api, baseline);
  let shortfalls: readonly Shortfall[] = [];
  const describe = (isFinal: boolean) =>
    shortfalls.flatMap((one) => (one.isFinal === isFinal ? one.text : [])).join("; ");
  const check = async () => {
    const last = describe(false);
    shortfalls = (await findShortfalls().catch(ignoreUnreachableApi)) ?? [UNKNOWN];
    const message = describe(false);
    if (message === "") return true;
    if (message !== last) report({ type: "progress", id: step.id, message });
    return undefined;
  };
  await runStep(report, step, async () => {
    const isRecovered = await tryPoll(check, { interval: 500, maxInterval: 5_000, timeout, signal });
    const hint = "castle doctor shows the cause";
    if (describe(true) !== "")
      report({
        type: "warning",
        message: `Not waiting for what lacks a node or its data: ${describe(true)}`,
        hint,
      });
    if (isRecovered === undefined) {
      const message = `These were ready before ${names} went down, but have not recovered within ${timeout / 1000} s: ${describe(false)}`;
      if (failure !== "warning") {
        throw new CastleError(failure, {
          message,
          hint: `${hint}; no further node was changed. Once they have recovered, run the same command again, if necessary with a longer --timeout`,
          details: { nodes: baseline.nodes },
        });
      }
      report({ type: "warning", message, hint });
    }
    return shortfalls.length === 0
      ? undefined
      : { detail: `${shortfalls.length} not recovered`, incomplete: true };
  });
}

function watchShortfalls(
  { castle, signal }: RecoveryRun,
  api: Api,
  baseline: Baseline,
): () => Promise<readonly Shortfall[]> {
  let first: ReadonlyMap<string, Readiness> | undefined;
  return async () => {
    const [pods, nodes] = await Promise.all([
      list(api, Pods, { fieldSelector: UNFINISHED, signal }),
      list(api, Nodes, { signal }),
    ]);
    const found = await readReadiness(api, { pods, checks: selectChecks(castle, baseline.absence), signal });
    const current = new Map(found.map((one) => [one.id, one]));
    first ??= current;
    return baseline.items.flatMap((before) => {
      const now = current.get(before.id);
      // It was deleted.
      if (now === undefined) return [];
      const shortfall =
        before.ceph === undefined
          ? compareCounts(before, now, baseline, nodes)
          : compareCeph(before, now, baseline, first?.get(before.id));
      return shortfall ?? [];
    });
  };
}

type Item = Baseline["items"][number];

function compareCounts(
  before: Item,
  now: Readiness,
  baseline: Baseline,
  nodes: readonly Node[],
): Shortfall | undefined {
  // The pod of a DaemonSet leaves with its node.
  const leaves = baseline.absence === "removal" && before.id.startsWith("DaemonSet ");
  const expected =
    before.ready - before.places.filter((name) => leaves && baseline.nodes.includes(name)).length;
  if (now.ready >= Math.min(expected, now.wanted)) return undefined;
  const isTakenDown = ({ metadata }: Node) => baseline.nodes.includes(metadata.name);
  // The pods of a node that had just failed still counted as ready.
  const failed = new Set(
    nodes.filter((node) => !isTakenDown(node) && !isReady(node)).map(({ metadata }) => metadata.name),
  );
  const gone = before.lost + before.places.filter((name) => failed.has(name)).length;
  const lacksRoom =
    losesDisks(baseline.absence) || nodes.some((node) => isTakenDown(node) && node.spec.unschedulable);
  const possible = Math.min(expected - gone, now.wanted - (lacksRoom ? (now.unschedulable ?? 0) : 0));
  return { text: `${now.id}: ${now.state}`, isFinal: now.ready >= possible };
}

/** @param first at the start of the wait, when the status may still have been from before the drain */
function compareCeph(
  before: Item,
  now: Readiness,
  { nodes }: Baseline,
  first: Readiness | undefined,
): Shortfall | undefined {
  if (before.lost > 0)
    return {
      text: `${now.id}: it has fewer copies until the node's OSDs and monitors are replaced`,
      isFinal: true,
    };
  if (
    now.ready < before.ready ||
    now.ceph?.checks.some((code) => before.ceph?.checks.includes(code) !== true) === true
  )
    return { text: `${now.id}: ${now.state}`, isFinal: false };
  const needsUpdate = before.ceph?.isWatched === true && before.places.some((name) => nodes.includes(name));
  return needsUpdate && now.ceph?.checkedAt === first?.ceph?.checkedAt
    ? { text: `${now.id}: Rook has not checked its health again yet`, isFinal: false }
    : undefined;
}
