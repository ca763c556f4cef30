import { expect, it } from "vitest";
import { listWaiting } from "./container-state.ts";
import { Pods } from "./model/pod.ts";

const waiting = (reason: string) => ({ state: { waiting: { reason } } });
const initializing = waiting("PodInitializing");

it.each([
  ["is being created", initializing, ["creating", "init"]],
  ["runs", { state: { running: {} } }, ["init"]],
  ["crashes", waiting("CrashLoopBackOff"), ["crash", "init"]],
  ["has completed", { ready: true, state: { terminated: { exitCode: 0 } } }, ["creating"]],
])("tells why a pod is initializing whose init container %s", (_, init, causes) => {
  const status = { initContainerStatuses: [init], containerStatuses: [initializing] };
  expect(listWaiting(Pods.shape.parse({ status })).map(({ cause }) => cause)).toEqual(causes);
});

it.each([
  ["a sidecar that has started but is not ready", "Always", true, "creating"],
  ["a sidecar that has not passed its startup probe", "Always", false, "init"],
  ["an init container that has started", undefined, true, "init"],
])("tells why a container waits after %s", (_, restartPolicy, started, cause) => {
  const spec = { initContainers: [{ name: "proxy", restartPolicy }] };
  const status = {
    initContainerStatuses: [{ name: "proxy", started, state: { running: {} } }],
    containerStatuses: [initializing],
  };
  expect(listWaiting(Pods.shape.parse({ spec, status }))).toMatchObject([{ cause }]);
});
