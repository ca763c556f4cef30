import { expect, it } from "vitest";
import { Pods } from "../../../clients/kubernetes/model/pod.ts";
import { checkWorkloads } from "./checks.ts";

const configError = (message: string) => ({ waiting: { reason: "CreateContainerConfigError", message } });

it.each([
  [configError('secret "db" not found'), "failing"],
  [configError("services have not yet been read at least once"), "waiting"],
  [{ terminated: { reason: "Error", exitCode: 1 } }, "failing"],
  [{ terminated: { reason: "Unknown", exitCode: 255 } }, "waiting"],
])("a pod whose container is %j is %s", (state, expected) => {
  const pods = [Pods.shape.parse({ status: { containerStatuses: [{ state }] } })];
  const checks = checkWorkloads(
    { workloads: [], jobs: [], pods },
    { leftovers: new Set(), checkImage: (message) => ({ state: "blocked", message }) },
  );
  expect([...checks.values()]).toMatchObject([{ state: expected }]);
});
