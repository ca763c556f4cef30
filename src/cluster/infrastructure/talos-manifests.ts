import { CastleError } from "../../support/errors/castle-error.ts";
import { firstSuccess } from "../../support/errors/first-success.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { applyObjects } from "../../clients/kubernetes/apply.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { bootstrapManifests, type TalosObject } from "../../clients/talos/kubernetes-components.ts";
import { listResources } from "../../clients/talos/resources.ts";
import type { CastleRun } from "./castle-run.ts";
import type { NodeClients } from "./node-clients.ts";
import { getMapping } from "../../spec/config-tree.ts";

/** The field manager name that Talos uses, and the object inventory of Talos 1.13 and newer. */
const FIELD_MANAGER = "talos";
const INVENTORY = { "config.k8s.io/owning-inventory": "talos-bootstrap-manifests-inventory" };

/**
 * Applies the Talos manifests with the Talos field manager. Unlike Talos itself, this also updates existing objects.
 * @throws CastleError kubernetes/…
 */
export async function applyTalosManifests(
  api: KubernetesApi,
  manifests: readonly TalosObject[],
  signal: AbortSignal,
): Promise<void> {
  const objects = manifests.map((object) => ({
    ...object,
    metadata: {
      ...object.metadata,
      annotations: { ...getMapping(object, "metadata.annotations"), ...INVENTORY },
    },
  }));
  await applyObjects(api, objects, { fieldManager: FIELD_MANAGER, force: true, signal });
}

export interface TalosManifests {
  /** kube-proxy, CoreDNS, flannel, and what nodes need to join. */
  readonly own: readonly TalosObject[];
  /** The user's inline manifests, extra manifests and CNI URLs. */
  readonly extra: readonly TalosObject[];
}

/** The IDs of the user's manifests have a higher number, or a URL after it. */
const OWN_ID = /^[01]\d-[\w-]+$/;

/**
 * The manifests that Talos installs in the cluster, as the nodes currently render them.
 * @throws CastleError talos/unreachable
 */
export async function readTalosManifests(
  { castle, signal }: Pick<CastleRun, "castle" | "signal">,
  clients: NodeClients,
): Promise<TalosManifests> {
  let reasons = "";
  const lists = await firstSuccess(
    controlPlanes(castle).map(async (node) =>
      listResources(await clients.trusted(node), bootstrapManifests, { signal }),
    ),
    (failures) => {
      reasons = failures.map(({ message }) => message).join("; ");
    },
  );
  if (lists !== undefined) {
    const select = (isOwn: boolean) =>
      lists.flatMap(({ id, spec }) => (OWN_ID.test(id) === isOwn ? spec : []));
    return { own: select(true), extra: select(false) };
  }
  throw new CastleError("talos/unreachable", {
    message: `No control plane reports the Talos manifests: ${reasons}`,
    hint: "castle status",
  });
}
