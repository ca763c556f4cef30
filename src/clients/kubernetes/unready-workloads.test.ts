import { expect, it } from "vitest";
import { useManualClock } from "../../../test/fixtures/manual-clock.ts";
import { listUnreadyPods, retryFailedPulls } from "./unready-pods.ts";
import { waitForWorkloads } from "./unready-workloads.ts";

const { signal } = new AbortController();
const respond = (items: readonly object[]) => Promise.resolve({ status: 200, body: { items }, warnings: [] });
const waiting = (state: string) => {
  const [reason, message] = state.split(": ");
  return { image: "shop:v1", state: { waiting: { reason, message } } };
};
const pod = (name: string, kind: string | undefined, ...containerStatuses: object[]) => ({
  metadata: {
    namespace: "shop",
    name,
    labels: { "pod-template-hash": "abc" },
    ownerReferences: kind === undefined ? [] : [{ kind, name: "web-abc" }],
  },
  status: { containerStatuses },
});

it.each([
  ["ImagePullBackOff", "Pulling", ["Deployment web", "StatefulSet no-pods"]],
  ["CrashLoopBackOff", "Pulling", ["Deployment web", "StatefulSet no-pods"]],
  ["ContainerCreating", "FailedMount", ["Deployment web", "StatefulSet no-pods"]],
  ["ContainerCreating", "Pulling", ["StatefulSet no-pods"]],
  ["PodInitializing", "Pulling", ["StatefulSet no-pods"]],
  ["CreateContainerConfigError", "Pulled", ["Deployment web", "StatefulSet no-pods"]],
  ["CreateContainerConfigError: failed to sync secret cache", "Pulled", ["StatefulSet no-pods"]],
])("waiting for a pod that stays in %s after %s reports %j as unready", async (reason, event, left) => {
  const advance = useManualClock();
  let queries = 0;
  const call = ({ path }: { readonly path: string }) => {
    if (path.includes("/events")) return respond([{ reason: event }]);
    if (path.includes("/statefulsets"))
      return respond([
        { metadata: { namespace: "shop", name: "no-pods" }, spec: { replicas: 1 }, status: {} },
      ]);
    if (!path.includes("/pods")) return respond([]);
    advance(10_000);
    return respond(++queries > 9 ? [] : [pod("web-abc-1", "ReplicaSet", waiting(reason))]);
  };
  const unready = await waitForWorkloads({ call }, { signal, timeout: 600_000, interval: 1 });
  expect(unready.map(({ kind, name }) => `${kind} ${name}`)).toEqual(left);
});

it("a pull is retried only for pods that run nothing and will be replaced", async () => {
  const failed = waiting("ImagePullBackOff");
  const deleted: string[] = [];
  const call = ({ method, path }: { readonly method?: string; readonly path: string }) => {
    if (method === "DELETE") deleted.push(path);
    return respond([
      pod("replaced", "ReplicaSet", failed),
      pod("bare", undefined, failed),
      pod("job", "Job", failed),
      pod("started", "ReplicaSet", failed, { image: "db:v1", state: { running: {} } }),
      pod("crashing", "ReplicaSet", waiting("CrashLoopBackOff")),
    ]);
  };
  await retryFailedPulls({ call }, await listUnreadyPods({ call }, signal), signal);
  expect(deleted).toEqual(["/api/v1/namespaces/shop/pods/replaced"]);
});
