import { type FluxObject, GitRepositories, type GitRepository } from "../../../clients/flux/model.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { assessAttempt } from "../../../clients/flux/readiness.ts";
import { isHandled, requestReconcile } from "../../../clients/flux/request.ts";
import { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { decodeSecret, Secrets } from "../../../clients/kubernetes/model/core.ts";
import { mergePatch, objectPath, type ResourceKind } from "../../../clients/kubernetes/model/kind.ts";
import { formatId, type Metadata } from "../../../clients/kubernetes/model/meta.ts";
import { find, listIfServed } from "../../../clients/kubernetes/model/read.ts";
import { changeIfExists } from "../../../clients/kubernetes/read-resource.ts";
import { FLUX_NAMESPACE } from "../../../manifests/platform/flux-controller.ts";
import { poll } from "../../../support/poll.ts";
import type { CastleRun } from "../../../cluster/infrastructure/castle-run.ts";
import { withApiRetry } from "../../../cluster/infrastructure/cluster-access.ts";
import { fingerprint, listRetired } from "../../../cluster/platform/retired-credentials.ts";
import { RETIRED_ANNOTATION } from "../../../formats/kubernetes-keys.ts";

export interface FluxRun extends Pick<CastleRun, "signal" | "timeout" | "now"> {
  readonly api: KubernetesApi;
}

/** The objects of a kind in all namespaces. */
export async function listAll<T extends FluxObject>(
  run: FluxRun,
  kind: ResourceKind<T>,
): Promise<readonly T[]> {
  return (await withApiRetry(run, () => listIfServed(run.api, kind, { signal: run.signal }))) ?? [];
}

/** Makes Flux reconcile these objects now. @returns their state afterward @throws CastleError lifecycle/timed-out */
export async function reconcileAll<T extends FluxObject>(
  run: FluxRun,
  kind: ResourceKind<T>,
  objects: readonly T[],
): Promise<readonly T[]> {
  const { api, signal, timeout } = run;
  const request = run.now().toISOString();
  for (const object of objects) await withApiRetry(run, () => requestReconcile(api, object, request, signal));
  const ids = new Set(objects.map(formatId));
  let late: readonly T[] = [];
  const check = async () => {
    const current = (await listAll(run, kind)).filter((object) => ids.has(formatId(object)));
    late = current.filter(
      (object) =>
        !isHandled(object.status.lastHandledReconcileAt, request) || assessAttempt(object).kind === "waiting",
    );
    return late.length === 0 ? current : undefined;
  };
  const onTimeout = () =>
    new CastleError("lifecycle/timed-out", {
      message: `Flux has not finished reconciling ${late.map((one) => `${one.kind} ${formatId(one)}`).join(", ")}`,
      hint: "castle health shows why; then run the command again",
    });
  return poll(check, { interval: 500, timeout, signal, onTimeout });
}

/** @throws CastleError platform/stalled */
export async function fetchSources(run: FluxRun, sources: readonly GitRepository[]): Promise<void> {
  const active = sources.filter(({ spec }) => !spec.suspend);
  for (const source of await reconcileAll(run, GitRepositories, active)) {
    const { kind, words } = assessAttempt(source);
    if (kind === "true") continue;
    throw new CastleError("platform/stalled", {
      message: `Flux cannot fetch GitRepository ${formatId(source)}: ${words}`,
      hint: "fix the cause, then run the command again",
    });
  }
}

/** A Secret that Flux reads, with its entries as text. */
export interface FluxSecret {
  readonly metadata: Metadata;
  readonly entries: Readonly<Record<string, string>>;
}

/** Each existing Secret once. */
export async function readSecretsAt(
  run: FluxRun,
  places: readonly Pick<Metadata, "namespace" | "name">[],
): Promise<readonly FluxSecret[]> {
  const secrets = [];
  for (const place of new Map(places.map((metadata) => [formatId({ metadata }), metadata])).values()) {
    const secret = await withApiRetry(run, () => find(run.api, Secrets, { ...place, signal: run.signal }));
    if (secret !== undefined) secrets.push({ metadata: secret.metadata, entries: decodeSecret(secret) });
  }
  return secrets;
}

/** Changes entries of a Secret that castle does not own. @param entries undefined removes one */
export async function patchSecret(
  run: FluxRun,
  { metadata }: FluxSecret,
  entries: readonly (readonly [string, string | undefined])[],
): Promise<void> {
  if (entries.length === 0) return;
  const data = Object.fromEntries(
    entries.map(([name, text]) => [name, text === undefined ? null : Buffer.from(text).toString("base64")]),
  );
  await mergeIntoSecret(run, metadata, { data });
}

/** Records on one of castle's Secrets which credentials `castle up` must not put back. */
export async function retireCredentials(
  run: FluxRun,
  name: string,
  { old, next }: { readonly old: readonly (string | undefined)[]; readonly next: string | undefined },
): Promise<void> {
  for (const { metadata } of await readSecretsAt(run, [{ namespace: FLUX_NAMESPACE, name }])) {
    const retired = new Set([...listRetired(metadata), ...old.flatMap((one) => fingerprint(one) ?? [])]);
    const value = [...retired].filter((one) => one !== fingerprint(next)).join(",");
    await mergeIntoSecret(run, metadata, { metadata: { annotations: { [RETIRED_ANNOTATION]: value } } });
  }
}

async function mergeIntoSecret(run: FluxRun, metadata: Metadata, body: object): Promise<void> {
  // Flux removes the fields of every manager whose name starts with "castle".
  const path = `${objectPath(Secrets, metadata)}?fieldManager=rotated-by-castle`;
  await withApiRetry(run, () => changeIfExists(run.api, mergePatch(path, body, run.signal)));
}
