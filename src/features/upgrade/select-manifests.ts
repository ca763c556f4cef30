import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { objectName } from "../../clients/kubernetes/object.ts";
import type { TalosObject } from "../../clients/talos/kubernetes-components.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import type { TalosManifests } from "../../cluster/infrastructure/talos-manifests.ts";
import { readObjects } from "../../cluster/platform/pod-network/plan.ts";

/** Field managers that install from their own source. Labels are not reliable: a rendered chart has Helm's. */
const INSTALLERS = /^(?:kustomize-controller|helm|flux|argocd|terraform|cilium$)/i;
const RUNS_ONCE: ReadonlySet<string> = new Set(["Job", "Pod"]);

/**
 * The objects that an upgrade may apply: none that Git or Helm has taken over. Talos creates the user's objects itself, so
 * a missing one was deleted on purpose.
 * @throws CastleError kubernetes/…
 */
export async function selectManifests(
  { signal, report }: Pick<CastleRun, "signal" | "report">,
  api: KubernetesApi,
  { own, extra }: TalosManifests,
): Promise<readonly TalosObject[]> {
  const objects = [...own, ...extra.filter(({ kind }) => !RUNS_ONCE.has(kind))];
  const found = await readObjects(api, objects, signal);
  const selected: TalosObject[] = [];
  for (const [index, object] of objects.entries()) {
    const live = found[index];
    const installer = live?.metadata.managedFields.find(({ manager }) => INSTALLERS.test(manager))?.manager;
    const isOwn = own.includes(object);
    if (installer === undefined && (isOwn || live !== undefined)) selected.push(object);
    else if (isOwn) {
      const message = `${objectName(object)} is not upgraded, because ${installer} manages it`;
      report({ type: "warning", message, hint: "update it in its source" });
    }
  }
  return selected;
}
