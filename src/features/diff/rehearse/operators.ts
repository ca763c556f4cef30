import { z } from "zod";
import { formatObject } from "../owner.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { conditions, findCondition, objectShape } from "../../../clients/kubernetes/model/meta.ts";
import type { Pod } from "../../../clients/kubernetes/model/pod.ts";
import { readIfExists } from "../../../clients/kubernetes/read-resource.ts";
import { Resources } from "../../../clients/kubernetes/resources.ts";
import { type Check, type Checks, nameOwner } from "./checks.ts";
import { readText } from "./owners.ts";

const shape = objectShape.extend({
  spec: z.unknown().optional(),
  status: z.object({ conditions, observedGeneration: z.number().optional() }).optional().catch(undefined),
});

/** Returns a check for each custom resource that its operator has not handled yet. Its ready pods may be outdated. */
export async function checkOperated(
  api: KubernetesApi,
  objects: readonly Manifest[],
  pods: readonly Pod[],
  signal: AbortSignal,
): Promise<Checks> {
  const resources = new Resources(api);
  const checks = new Map<string, Check>();
  for (const object of objects) {
    const path = await resources.path({ ...object, metadata: object }, signal).catch(ignoreFailure);
    const found = path === undefined ? undefined : await readIfExists(api, { path, shape, signal });
    const check = found && assessOperated(formatObject(object), found, pods);
    if (check !== undefined) checks.set(formatObject(object), check);
  }
  return checks;
}

function assessOperated(
  name: string,
  object: z.infer<typeof shape>,
  pods: readonly Pod[],
): Check | undefined {
  const { metadata, spec, status } = object;
  const unready = findCondition(object, "Ready", "False");
  if (unready !== undefined || (status?.observedGeneration ?? Infinity) < metadata.generation)
    return { state: "waiting", message: "its operator does not report it as ready", log: unready?.message };
  const image = ["imageName", "image", "dockerImage"].map((field) => readText(spec, field)).find(Boolean);
  if (image === undefined) return undefined;
  const runsImage = (pod: Pod) => pod.spec.containers.some((container) => container.image.includes(image));
  if (pods.some(runsImage) && pods.filter((pod) => nameOwner(pod) === name).every(runsImage))
    return undefined;
  return { state: "blocked", message: "its operator has not started all pods with its image" };
}
