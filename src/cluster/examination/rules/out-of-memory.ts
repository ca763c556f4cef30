import { measureAge } from "../age.ts";
import { STABLE_MS, findFailure, isOutOfMemory } from "../crashes.ts";
import type { FindingBody, Rule, DoctorInput } from "../rule.ts";
import {
  type LiveContainer,
  type LivePod,
  listLiveContainers,
} from "../../../manifests/read/objects/live-pods.ts";
import { objectName } from "../../../manifests/read/objects/manifest.ts";
import { editCommand } from "../../../manifests/read/remedy.ts";

export const outOfMemory: Rule = {
  id: "out-of-memory",
  title: "A container runs out of memory",
  requiredKinds: ["Pod"],
  diagnose: (input) =>
    listLiveContainers(input.manifests).flatMap(({ pod, container }): FindingBody | [] => {
      const kill = describeKill(input, pod, container);
      if (kill === undefined) return [];
      const { name, title, ready, memoryLimit } = container;
      const object = objectName(pod.workload);
      return {
        severity: ready ? "warning" : "critical",
        object,
        cause: `${object} ${name}`,
        message: `${title} ran out of memory ${memoryLimit === undefined ? "on its node" : `with a limit of ${memoryLimit}`}`,
        evidence: [`${objectName(pod.manifest)} on ${pod.node}: ${kill}`],
        fix:
          memoryLimit === undefined
            ? "set resources.requests.memory to what it needs, or give the node more memory"
            : "increase resources.limits.memory, or configure the program to use less",
        command: editCommand(input, pod.workload),
      };
    }),
};

function describeKill(
  input: DoctorInput,
  { warnings }: LivePod,
  container: LiveContainer,
): string | undefined {
  const { state, restartCount } = container;
  const end = findFailure(container);
  if (end === undefined) {
    // With a tiny limit, such as 128m instead of 128Mi, the pod's sandbox does not start.
    const sandbox = warnings.find((one) => one.reason === "FailedCreatePodSandBox" && isOutOfMemory(one));
    return state.waiting && sandbox?.message;
  }
  if (!isOutOfMemory(end) || (state.running && measureAge(input, end.finishedAt) >= STABLE_MS))
    return undefined;
  return `${end.reason}, exit code ${end.exitCode}, restart count ${restartCount}`;
}
