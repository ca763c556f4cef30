import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { Nodes } from "../../clients/kubernetes/model/core.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { patchNode } from "../../cluster/node/drain/cordon.ts";
import { TALOS_STEP_ANNOTATIONS } from "../../formats/kubernetes-keys.ts";

/** The Talos that a node keeps in its other slot. Earlier versions of castle recorded only `before` and `after`. */
export interface PreviousSystem {
  readonly node: string;
  readonly before: string;
  readonly after: string;
  /** The schematic before the installation. */
  readonly schematic: string | undefined;
  /** The digest of the schematics in castle.yaml. With `after`, it identifies the step. */
  readonly wanted: string | undefined;
  readonly hadGuestAgent: boolean;
  /** The boot in which the installation began. */
  readonly bootId: string | undefined;
}

export async function listPreviousSystems(
  api: KubernetesApi,
  signal: AbortSignal,
): Promise<readonly PreviousSystem[]> {
  return (await list(api, Nodes, { signal })).flatMap(({ metadata: { name, annotations } }) => {
    const read = (field: keyof typeof TALOS_STEP_ANNOTATIONS) => annotations[TALOS_STEP_ANNOTATIONS[field]];
    const [before, after] = [read("before"), read("after")];
    if (before === undefined || after === undefined) return [];
    return {
      node: name,
      before,
      after,
      schematic: read("schematic"),
      wanted: read("wanted"),
      hadGuestAgent: read("hadGuestAgent") === "true",
      bootId: read("bootId"),
    };
  });
}

/** Called before an installation. Only the last step can be undone, so its first node clears the records of the step before. */
export async function recordPreviousSystem(
  api: KubernetesApi,
  system: PreviousSystem,
  signal: AbortSignal,
): Promise<void> {
  for (const { node, after, wanted } of await listPreviousSystems(api, signal)) {
    const isSameStep =
      after === system.after && (wanted === undefined ? system.before !== after : wanted === system.wanted);
    if (!isSameStep) await forgetPreviousSystem(api, node, signal);
  }
  await patchNode(api, system.node, { annotations: toAnnotations({ ...system }) }, signal);
}

export async function forgetPreviousSystem(
  api: KubernetesApi,
  node: string,
  signal: AbortSignal,
): Promise<void> {
  await patchNode(api, node, { annotations: toAnnotations({}) }, signal);
}

function toAnnotations(fields: Readonly<Record<string, string | boolean | undefined>>) {
  return Object.fromEntries(
    Object.entries(TALOS_STEP_ANNOTATIONS).map(([field, key]) => [key, fields[field]?.toString() ?? null]),
  );
}
