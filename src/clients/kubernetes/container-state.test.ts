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
