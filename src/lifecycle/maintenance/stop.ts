import { ignoreFailure } from "../../errors/failure.ts";
import { runStep, type Step, type StepResult } from "../../journal/step.ts";
import { KubernetesApi } from "../../kubernetes/api.ts";
import { Nodes } from "../../kubernetes/model/core.ts";
import { objectPath } from "../../kubernetes/model/kind.ts";
import { isReady } from "../../kubernetes/model/meta.ts";
import { find, list } from "../../kubernetes/model/read.ts";
import { changeIfExists } from "../../kubernetes/read-resource.ts";
import type { CastleNode, Role } from "../../spec/castle.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { abortAfter } from "../../support/abort-after.ts";
import { interruptible } from "../../support/interruptible.ts";
import { tryPoll } from "../../support/poll.ts";
import { stopService } from "../../talos/services.ts";
import type { CastleRun } from "../castle-run.ts";
import { cordonNode, listCordoned, uncordonNode } from "../drain/cordon.ts";
import { withClusterAccess } from "../infrastructure/cluster-access.ts";
import { openDirectApi } from "../infrastructure/direct-api.ts";
import { NodeClients } from "../infrastructure/node-clients.ts";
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
 * no mark, so the cluster also comes back when the hosts start its machines after a power failure.
 */
export function stopCluster(run: CastleRun, remaining: StopClock): Promise<readonly NodeShutdown[]> {
  const { castle, report, signal } = run;
  return withClusterAccess(run, async (access) => {
    const api = access.api && (await openDirectApi(run, controlPlanes(castle)));
    /** @returns whether it has succeeded */
    const attempt = async (
      step: Step,
      limit: number,
      work: (api: KubernetesApi, until: AbortSignal) => Promise<StepResult | undefined>,
    ) => {
      const until = abortAfter(signal, Math.round(limit));
      const result = await runStep(report, step, async () => {
        try {
          return api && (await interruptible(until, work(api, until)));
        } catch (error) {
          if (signal.aborted) throw error;
          const detail = until.aborted || !(error instanceof Error) ? "not finished in time" : error.message;
          return { detail, incomplete: true };
        }
      });
      return result?.incomplete !== true;
    };
    const shutDown = (role: Role) =>
      Promise.all(
        castle.nodes
          .filter((node) => node.role === role)
          .map((node) => shutDownNode(run, access, node, remaining("machines"))),
      );
    try {
      const isCordoned = await attempt(
        { id: "cordon", title: "Nodes cordoned" },
        Math.min(API_TIMEOUT_MS, remaining("applications")),
        async (api, until) => {
          await Promise.all(castle.nodes.map(({ name }) => cordonNode(api, name, until)));
          return undefined;
        },
      );
      const step = { id: "applications", title: "Applications stopped" };
      if (isCordoned) {
        await attempt(step, remaining("applications"), (api, until) =>
          stopApplications({ report, signal: until }, api, remaining("applications") - KILL_MARGIN_MS),
        );
      }
      const workers = shutDown("worker");
      await interruptible(abortAfter(signal, Math.round(remaining("workers"))), workers).catch(() =>
        signal.throwIfAborted(),
      );
      const limit = Math.min(API_TIMEOUT_MS, remaining("machines") / 4);
      const isReleased = await attempt(
        { id: "uncordon", title: "Nodes schedulable from their next start" },
        limit,
        (api, until) => releaseNodes({ castle, signal: until }, access.clients, api),
      );
      if (isCordoned && !isReleased) {
        report({
          type: "warning",
          message: "The nodes may stay cordoned, so applications do not start by themselves",
          hint: "castle start",
        });
      }
      return (await Promise.all([workers, shutDown("controlplane")])).flat();
    } finally {
      api?.close();
    }
  });
}

const NOT_READY = "node.kubernetes.io/not-ready";

/**
 * Replaces each cordon with the state NotReady, which a kubelet ends by itself when it starts. Until then the scheduler
 * places nothing, so no volume is attached again.
 */
async function releaseNodes(
  { castle, signal }: Pick<CastleRun, "castle" | "signal">,
  clients: NodeClients,
  api: KubernetesApi,
): Promise<undefined> {
  const nodes = await list(api, Nodes, { signal });
  const isRunning = ({ name }: CastleNode) => isReady(nodes.find(({ metadata }) => metadata.name === name));
  const release = async (name: string) => {
    const node = castle.nodes.find((one) => one.name === name);
    if (node?.role === "controlplane" && isRunning(node))
      await stopService(await clients.trusted(node), "kubelet", {
        signal,
        deadline: API_TIMEOUT_MS / 2,
      }).catch(ignoreFailure);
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
