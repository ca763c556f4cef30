import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { listClaimNames, Pods } from "../../../clients/kubernetes/model/pod.ts";
import { list } from "../../../clients/kubernetes/model/read.ts";
import { TEMPORARY_LABEL } from "../../../manifests/platform/storage/layout.ts";
import { ANNOTATION, type Hook } from "./run-hooks.ts";

const DEFAULT_TIMEOUT_SECONDS = 600;

const DATABASE_IMAGE =
  /(?:^|\/)(?:postgres(?:ql)?|postgis|pgvector|pgvecto-rs|timescaledb|mysql|mariadb|mongo(?:db)?)(?:[:@]|$)/;

/**
 * The hooks of the pods on a node, or on all. A container that does not run writes nothing, and needs none.
 * @param onUnhooked receives each of the applications' pods that has no hook, as NAMESPACE/NAME
 */
export async function listHooks(
  api: KubernetesApi,
  node: string | undefined,
  signal: AbortSignal,
  onUnhooked?: (pod: string, claims: readonly string[], runsDatabase: boolean) => void,
): Promise<readonly Hook[]> {
  const pods = await list(api, Pods, {
    fieldSelector: `${node === undefined ? "" : `spec.nodeName=${node},`}status.phase=Running`,
    signal,
  });
  return pods.flatMap(({ metadata: { namespace, name: pod, labels, annotations }, spec, status }) => {
    const read = (name: string, fallback = "") => annotations[`${ANNOTATION}${name}`] ?? fallback;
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
    if (/^(?:true|yes)$/i.test(read("stop"))) return [{ ...hook, node: spec.nodeName, stops: true }];
    const runsDatabase = spec.containers.some(({ image }) => DATABASE_IMAGE.test(image));
    if (before + after === "" && !(TEMPORARY_LABEL in labels))
      onUnhooked?.(`${namespace}/${pod}`, claims, runsDatabase);
    return before + after === "" || isStopped ? [] : [hook];
  });
}

export type HookGroup = ReturnType<typeof groupByHooks>[number] & {
  /** NAMESPACE/NAME of a running pod that uses the claim, if the group has no hook. */
  readonly writer?: string | undefined;
};

/** Groups the claims so that all of a pod's volumes are read between one run of its two commands. */
export function groupByHooks(claims: readonly string[], hooks: readonly Hook[]) {
  let groups = claims.map((claim) => ({ claims: [claim], hooks: new Array<Hook>() }));
  for (const hook of hooks) {
    const used = groups.filter((group) => group.claims.some((claim) => hook.claims.includes(claim)));
    if (used.length === 0) continue;
    const merged = {
      claims: used.flatMap((group) => group.claims),
      hooks: [...used.flatMap((group) => group.hooks), hook],
    };
    groups = [...groups.filter((group) => !used.includes(group)), merged];
  }
  return groups;
}
