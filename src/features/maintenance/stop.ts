import { ignoreFailure } from "../../support/errors/failure.ts";
import { runStep, type Step, type StepResult } from "../../support/journal/step.ts";
import { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { Nodes } from "../../clients/kubernetes/model/core.ts";
import { objectPath } from "../../clients/kubernetes/model/kind.ts";
import { find } from "../../clients/kubernetes/model/read.ts";
import { changeIfExists } from "../../clients/kubernetes/read-resource.ts";
import type { Role } from "../../spec/castle.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { abortAfter } from "../../support/abort-after.ts";
import { interruptible } from "../../support/interruptible.ts";
import { tryPoll } from "../../support/poll.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { cordonNode, listCordoned, uncordonNode } from "../../cluster/node/drain/cordon.ts";
import { openNodeClients } from "../../cluster/infrastructure/cluster-access.ts";
import { openDirectApi } from "../../cluster/infrastructure/direct-api.ts";
import { type NodeShutdown, shutDownNode } from "./shut-down-node.ts";
import { stopApplications } from "./stop-applications.ts";

/** The share of the deadline at which each phase ends. A phase that ends early leaves its time to the next. */
export const STOP_SHARES = {
  lock: 0.1,
  applications: 0.45,
  workers: 0.65,
  machines: 0.88,
  end: 0.97,
} as const;
/** Milliseconds for a kubelet to kill a pod and report that. */
const KILL_MARGIN_MS = 3_000;
/** Milliseconds for an API that may be gone, and for the steps before the control planes shut down. */
const API_TIMEOUT_MS = 10_000;

/** Milliseconds until a phase has to end. */
export type StopClock = (phase: keyof typeof STOP_SHARES) => number;

/**
 * Shuts down applications, then workers, then control planes. No failure of one phase prevents the next. It leaves
 * no mark, so the cluster also comes back when the hosts start its machines after a power failure. It uses
 * whichever credentials work.
 */
export async function stopCluster(run: CastleRun, remaining: StopClock): Promise<readonly NodeShutdown[]> {
  const { castle, report } = run;
  const signal = limit(run.signal, remaining("end"));
  const clients = await openNodeClients(run).catch(ignoreFailure);
  const shutDown = (role: Role) =>
    Promise.all(
      castle.nodes
        .filter((node) => node.role === role)
        .map((node) =>
          shutDownNode({ ...run, signal }, clients, node, remaining("machines")).catch(
            (error: unknown): NodeShutdown => {
              if (run.signal.aborted || !signal.aborted) throw error;
              return { name: node.name, outcome: "failed", reason: "the deadline has passed" };
            },
          ),
        ),
    );
  const api = await openDirectApi(run, controlPlanes(castle)).catch(ignoreFailure);
  try {
    const isCordoned =
      api !== undefined &&
      (await attempt(
        run,
        STEPS.cordon,
        Math.min(API_TIMEOUT_MS, remaining("applications")),
        async (until) => {
          await Promise.all(castle.nodes.map(({ name }) => cordonNode(api, name, until)));
          return undefined;
        },
      ));
    if (isCordoned) {
      await attempt(run, STEPS.applications, remaining("applications"), (until) =>
        stopApplications({ report, signal: until }, api, remaining("applications") - KILL_MARGIN_MS),
      );
    }
    const workers = shutDown("worker");
    await interruptible(limit(run.signal, remaining("workers")), workers).catch(() =>
      run.signal.throwIfAborted(),
    );
    const isReleased =
      api !== undefined &&
      (await attempt(run, STEPS.uncordon, Math.min(API_TIMEOUT_MS, remaining("machines") / 4), (until) =>
        releaseNodes(api, until),
      ));
    const message = "The nodes may stay cordoned, so applications do not start by themselves";
    if (isCordoned && !isReleased) report({ type: "warning", message, hint: "castle start" });
    return (await Promise.all([workers, shutDown("controlplane")])).flat();
  } finally {
    api?.close();
    clients?.close();
  }
}

const STEPS = {
  cordon: { id: "cordon", title: "Nodes cordoned" },
  applications: { id: "applications", title: "Applications stopped" },
  uncordon: { id: "uncordon", title: "Nodes schedulable from their next start" },
} as const;

function limit(signal: AbortSignal, timeout: number): AbortSignal {
  return timeout === Infinity ? signal : abortAfter(signal, Math.round(timeout));
}

/** Runs a step that may fail or time out. @returns whether it has succeeded */
async function attempt(
  { report, signal }: CastleRun,
  step: Step,
  timeout: number,
  work: (until: AbortSignal) => Promise<StepResult | undefined>,
): Promise<boolean> {
  const until = limit(signal, timeout);
  const result = await runStep(report, step, () =>
    interruptible(until, work(until)).catch((error: unknown) => {
      if (signal.aborted) throw error;
      return {
        detail: until.aborted || !(error instanceof Error) ? "not finished in time" : error.message,
        incomplete: true,
      };
    }),
  );
  return result?.incomplete !== true;
}

const NOT_READY = "node.kubernetes.io/not-ready";

/**
 * Replaces each cordon with the state NotReady, which a kubelet ends by itself when it starts. Until then the scheduler
 * places nothing, so no volume is attached again. Talos refuses to stop a kubelet, so that of a control plane may report
 * Ready again within 10 s: shut them down right after this.
 */
async function releaseNodes(api: KubernetesApi, signal: AbortSignal): Promise<undefined> {
  const release = async (name: string) => {
    const condition = {
      type: "Ready",
      status: "False",
      reason: "KubeletNotReady",
      message: "node is shutting down",
    };
    await changeIfExists(api, {
      method: "PATCH",
      path: `${objectPath(Nodes, { name })}/status`,
      contentType: "application/strategic-merge-patch+json",
      body: { status: { conditions: [condition] } },
      signal,
    });
    const isTainted = async () =>
      (await find(api, Nodes, { name, signal }))?.spec.taints.some(
        ({ key, effect }) => key === NOT_READY && effect === "NoSchedule",
      ) || undefined;
    await tryPoll(isTainted, { interval: 100, timeout: API_TIMEOUT_MS / 5, signal });
    await uncordonNode(api, name, signal);
  };
  await Promise.all((await listCordoned(api, signal)).map(release));
  return undefined;
}
