import type { Finding } from "../../manifests/read/finding.ts";
import { CLUSTER_WIDE, defineKind } from "../../clients/kubernetes/model/kind.ts";
import { type Api, listIfServed } from "../../clients/kubernetes/model/read.ts";

const GROUP = "tuppr.home-operations.com";
/** tuppr ignores the value. */
const SUSPEND = `${GROUP}/suspend`;
const KINDS = ["TalosUpgrade", "KubernetesUpgrade"].map((kind) =>
  defineKind(`${GROUP}/v1alpha1`, kind, {}, CLUSTER_WIDE),
);

/** The upgrades of the controller tuppr that are not suspended. @throws CastleError kubernetes/… */
export async function findTupprUpgrades(api: Api, signal: AbortSignal): Promise<readonly Finding[]> {
  const lists = await Promise.all(KINDS.map((kind) => listIfServed(api, kind, { signal })));
  return lists
    .flatMap((objects) => objects ?? [])
    .filter(({ metadata }) => !(SUSPEND in metadata.annotations))
    .map(({ kind, metadata: { name } }) => ({
      severity: "critical",
      object: `${kind} ${name}`,
      message: "tuppr moves the nodes to the version in this object, and would revert castle's upgrades",
      fix: `suspend it, and update its version before you resume it: castle kubectl -- annotate ${kind.toLowerCase()}/${name} ${SUSPEND}=true`,
    }));
}
