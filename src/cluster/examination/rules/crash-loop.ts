import { measureAge, measureSpan } from "../age.ts";
import { type Crash, listCrashes } from "../crashes.ts";
import type { FindingBody, Rule, DoctorInput } from "../rule.ts";
import { listLivePods } from "../../../manifests/read/objects/live-pods.ts";
import { objectName } from "../../../manifests/read/objects/manifest.ts";
import { kubectlCommand } from "../../../manifests/read/remedy.ts";
import { ARCHITECTURE_FIX } from "./image-pull.ts";

/** Helm's default timeout for all pods of a release. */
const STARTUP_MS = 5 * 60_000;
/** Exit codes of a process that was asked to stop, or was killed. */
const STOPPED: ReadonlySet<number> = new Set([0, 2, 137, 143]);

export const crashLoop: Rule = {
  id: "crash-loop",
  title: "A container keeps exiting",
  requiredKinds: ["Pod"],
  diagnose: (input) =>
    listCrashes(input)
      .filter((crash) => !mayAwaitOtherPod(input, crash))
      .map((crash) => diagnoseCrash(input, crash)),
};

function diagnoseCrash(input: DoctorInput, crash: Crash): FindingBody {
  const { key, pod, container, end } = crash;
  const { namespace, name } = pod.manifest;
  const object = objectName(pod.workload);
  const log = input.details?.logs.get(key);
  const { why, fix } = explainCrash(crash, log ?? []);
  const previous = container.state.running ? " --previous" : "";
  return {
    severity: "critical",
    object,
    cause: key,
    explainedBy: [`privileged-port ${object}`, `entry-point-port ${object}`],
    message: `${container.title} ${why}`,
    evidence: [
      `${objectName(pod.manifest)} on ${pod.node}: exit code ${end.exitCode}, ${container.restartCount} restarts`,
      ...(log?.map((line) => `log: ${line}`) ?? ["the log, or a Secret to mask in it, could not be read"]),
    ],
    fix,
    command: kubectlCommand(input, `-n ${namespace} logs ${name} -c ${container.name}${previous}`),
  };
}

function explainCrash({ pod, container, end }: Crash, log: readonly string[]) {
  if ([end.message, ...log].some((line) => /exec format error/i.test(line))) {
    return {
      why: `cannot run on the node's architecture: exec format error in image ${container.image}`,
      fix: `${ARCHITECTURE_FIX}; if the command is a script, start it with a #! line`,
    };
  }
  if (end.reason === "StartError") {
    return { why: `cannot start: ${end.message}`, fix: "correct the container's command or mounts" };
  }
  const probe = pod.warnings.find(
    ({ message, lastTimestamp, involvedObject }) =>
      /^(?:Liveness|Startup) probe failed/.test(message) &&
      involvedObject.fieldPath?.endsWith(`{${container.name}}`) === true &&
      // The kubelet limits a pod's events, so the last one may be from an earlier attempt.
      measureSpan(lastTimestamp, end.startedAt) < 3 * STARTUP_MS,
  );
  if (probe !== undefined && STOPPED.has(end.exitCode)) {
    return {
      why: `keeps being restarted: ${probe.message}`,
      fix: "correct the probe's port and path, or give a slow program more time with a startupProbe",
    };
  }
  return {
    why: `keeps exiting with code ${end.exitCode}`,
    fix:
      end.exitCode === 0
        ? "keep the program in the foreground, or run it as a Job"
        : "correct what its log reports: usually a setting, a file permission, or a service that it needs",
  };
}

/** Many programs exit until their database is up: a new pod has to fail once more after the others became ready. */
function mayAwaitOtherPod(input: DoctorInput, { pod, end }: Crash): boolean {
  if (measureAge(input, pod.created) >= STARTUP_MS) return false;
  return listLivePods(input.manifests).some(({ workload, created, conditions, containers }) => {
    if (workload.namespace !== pod.workload.namespace || objectName(workload) === objectName(pod.workload))
      return false;
    if (measureAge(input, created) >= STARTUP_MS || containers.some((one) => one.restartCount > 0))
      return false;
    const ready = conditions.find(({ type }) => type === "Ready");
    return ready?.status !== "True" || measureSpan(end.finishedAt, ready.lastTransitionTime) >= 0;
  });
}
