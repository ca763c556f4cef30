import { isDeepStrictEqual } from "node:util";
import pMap from "p-map";
import { z } from "zod";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { applyObjects, PARALLEL_CALLS, type Applied } from "../../../clients/kubernetes/apply.ts";
import { type KubernetesObject, objectName } from "../../../clients/kubernetes/object.ts";
import { waitForNames, waitForPodNetwork } from "../../../clients/kubernetes/pod-network.ts";
import { Resources } from "../../../clients/kubernetes/resources.ts";
import { isRoot } from "../../../manifests/platform/flux-sync.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { isFallback } from "../../../manifests/platform/flux-kept.ts";
import { ignoreCode, ignoreFailure } from "../../../support/errors/failure.ts";
import { tryPoll } from "../../../support/poll.ts";
import { withApiRetry } from "../../infrastructure/cluster-access.ts";
import { assertNoForeignFlux, findForeignFlux } from "./foreign-flux.ts";

interface Bootstrap {
  /** Flux's own objects. */
  readonly flux: readonly KubernetesObject[];
  /** castle's own objects, which are applied every time. */
  readonly secrets: readonly KubernetesObject[];
  /** Whether the cluster may reference Flux images that no longer exist, so that Flux cannot start and update itself. */
  readonly mayLackImages?: boolean;
  /** Throws if Flux must not be pointed to another repository, branch or path. */
  readonly checkMove?: () => Promise<void>;
}

export interface FluxInstallation {
  /** How many objects were missing. */
  readonly installed: number;
  /**
   * Creates the missing Kustomizations. One that Flux sees before its source is fetched is applied twice: when the
   * source is ready, and again for the attempt that failed.
   */
  readonly startComponents: () => Promise<readonly Applied[]>;
}

/**
 * Installs Flux if it is missing, and points it to the repository. Existing objects stay as they are, because Flux
 * updates itself from its own folder. Only a new address or path of the repository has to be changed from outside.
 * @param nodes resolves once every node is Ready
 * @throws CastleError kubernetes/…
 */
export async function installFlux(
  run: Pick<CastleRun, "signal" | "timeout">,
  api: KubernetesApi,
  bootstrap: Bootstrap,
  nodes: Promise<unknown>,
): Promise<FluxInstallation> {
  const installed = new Set<string>();
  await withApiRetry(run, () => applyMissing(api, bootstrap, { ...run, nodes, installed }));
  const held = bootstrap.flux.filter(
    (object) => isKustomization(object) && installed.has(objectName(object)),
  );
  const options = { force: true, fieldManager: FLUX_MANAGER, signal: run.signal };
  return {
    installed: installed.size,
    startComponents: () => withApiRetry(run, () => applyObjects(api, held, options)),
  };
}

function isKustomization({ kind }: KubernetesObject): boolean {
  return kind === "Kustomization";
}

interface InstallContext extends Pick<CastleRun, "signal" | "timeout"> {
  readonly nodes: Promise<unknown>;
  /** The names of the missing objects; after a retry each counts once. */
  readonly installed: Set<string>;
}

/**
 * Flux does not rewrite objects that were applied with its field manager and labels. It would write anything else twice
 * to take it over, and every API server recompiles a CRD each time.
 */
export const FLUX_MANAGER = "kustomize-controller";

/** These kinds are applied at specific points of the installation. */
const TIMED_KINDS: ReadonlySet<string> = new Set([
  "Namespace",
  "Deployment",
  "GitRepository",
  "Kustomization",
]);

async function applyMissing(
  api: KubernetesApi,
  { flux, secrets, mayLackImages = false, checkMove }: Bootstrap,
  { nodes, installed, signal, timeout }: InstallContext,
): Promise<void> {
  assertNoForeignFlux(await findForeignFlux(api, flux, signal));
  const resources = new Resources(api);
  const current = await pMap(flux, (object) => readObject(api, resources, object, signal), {
    concurrency: PARALLEL_CALLS,
  });
  const missing = flux.filter(
    (object, index) =>
      current[index] === undefined ||
      (mayLackImages && !isFallback(object) && differs(imagesShape, object, current[index])),
  );
  const moved = flux.filter((object, index) => isMoved(object, current[index]));
  if (moved.length > 0) await checkMove?.();
  for (const object of missing) installed.add(objectName(object));
  const ofKind = (wanted: string) => missing.filter(({ kind }) => kind === wanted);
  const others = missing.filter(({ kind }) => !TIMED_KINDS.has(kind));
  const options = { force: true, timeout, signal };
  const asFlux = { ...options, fieldManager: FLUX_MANAGER };
  await applyObjects(api, ofKind("Namespace"), asFlux);
  // Before the sources and Kustomizations that read them.
  await applyObjects(api, secrets, options);
  await applyObjects(api, others, asFlux);
  await applyObjects(api, moved, options);
  if (ofKind("Deployment").length > 0) {
    await waitForPodNetwork(api, { nodes, signal });
    await applyObjects(api, ofKind("Deployment"), asFlux);
    // After a failed DNS lookup, Flux waits 15 seconds before it fetches again.
    await waitForNames(api, { nodes, signal });
  }
  await applyObjects(api, ofKind("GitRepository"), asFlux);
}

/** Milliseconds between checks of the folder that Flux reads. */
const FOLDER_INTERVAL_MS = 1_000;

/**
 * Keeps Flux pointed at its new folder after a move, until the signal fires. If Flux was applying the previous revision
 * at that moment, it reverts the path to the old folder, which is now empty. The new folder defines the new paths of
 * all components.
 */
export async function holdFluxFolder(
  api: KubernetesApi,
  flux: readonly KubernetesObject[],
  signal: AbortSignal,
): Promise<void> {
  const sync = flux.find((object) => isKustomization(object) && isRoot(object.metadata.name));
  if (sync === undefined) return;
  const resources = new Resources(api);
  const restore = async () => {
    const current = await readObject(api, resources, sync, signal);
    if (isMoved(sync, current)) await applyObjects(api, [sync], { force: true, signal });
  };
  // The wait for the components reports the outcome.
  await tryPoll(() => restore().catch(ignoreFailure), {
    interval: FOLDER_INTERVAL_MS,
    maxInterval: 3 * FOLDER_INTERVAL_MS,
    timeout: Infinity,
    signal,
  }).catch(() => undefined);
}

async function readObject(
  api: KubernetesApi,
  resources: Resources,
  object: KubernetesObject,
  signal: AbortSignal,
): Promise<unknown> {
  const path = await resources.path(object, signal).catch(ignoreCode("kubernetes/unknown-kind"));
  if (path === undefined) return undefined;
  const { status, body } = await api.call({ path, signal });
  return status === 200 ? body : undefined;
}

/** Where Flux reads from: the address of a GitRepository, the folder of a Kustomization. */
const sourceShape = z.discriminatedUnion("kind", [
  z.object({
    kind: z.literal("GitRepository"),
    spec: z.object({
      url: z.string(),
      ref: z.object({ branch: z.string().optional() }).optional(),
      secretRef: z.object({ name: z.string() }).optional(),
    }),
  }),
  z.object({ kind: z.literal("Kustomization"), spec: z.object({ path: z.string() }) }),
]);

const podShape = z.object({ spec: z.object({ containers: z.array(z.object({ image: z.string() })) }) });
const imagesShape = z.object({ spec: z.object({ template: podShape }) });

export function isMoved(wanted: KubernetesObject, current: unknown): boolean {
  return differs(sourceShape, wanted, current);
}

function differs(shape: z.ZodType, wanted: KubernetesObject, current: unknown): boolean {
  const [one, other] = [wanted, current].map((object) => shape.safeParse(object).data);
  return one !== undefined && other !== undefined && !isDeepStrictEqual(one, other);
}
