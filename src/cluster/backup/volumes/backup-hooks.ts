import { listClaimNames, type Pod } from "../../../clients/kubernetes/model/pod.ts";
import { HOOK_ANNOTATION_PREFIX } from "../../../formats/kubernetes-keys.ts";
import type { Hook } from "./run-hooks.ts";

const DEFAULT_TIMEOUT_SECONDS = 600;

/** What a pod's annotations ask for. A container that does not run writes nothing, and needs no commands. */
export function findHook({
  metadata: { namespace, name: pod, annotations },
  spec,
  status,
}: Pod): Hook | undefined {
  if (status.phase !== "Running") return undefined;
  const read = (name: string, fallback = "") => annotations[`${HOOK_ANNOTATION_PREFIX}${name}`] ?? fallback;
  const [before, after, container] = [
    read("before"),
    read("after"),
    read("container", spec.containers[0]?.name),
  ];
  const isStopped = status.containerStatuses.some(
    ({ name, state }) => name === container && state.running === undefined,
  );
  const claims = listClaimNames(spec).map((claim) => `${namespace}/${claim}`);
  const timeout = read("timeout", String(DEFAULT_TIMEOUT_SECONDS));
  const hook = { namespace, pod, container, before, after, claims, timeout };
  if (/^(?:true|yes)$/i.test(read("stop"))) return { ...hook, node: spec.nodeName, stops: true };
  return before + after === "" || isStopped ? undefined : hook;
}
