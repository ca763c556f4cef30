import { isDeepStrictEqual } from "node:util";
import { formatObject, type Owner } from "../owner.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { type FluxObject, Kustomizations } from "../../../clients/flux/model.ts";
import { assessAttempt, findReleaseError, NO_ARTIFACT } from "../../../clients/flux/readiness.ts";
import { defineKind } from "../../../clients/kubernetes/model/kind.ts";
import { findCondition, isTerminating } from "../../../clients/kubernetes/model/meta.ts";
import { type Api, find, remove } from "../../../clients/kubernetes/model/read.ts";
import { createObject, patchObject } from "../../../clients/kubernetes/model/write.ts";
import { getAt, getList } from "../../../spec/config-tree.ts";
import type { ServedTree } from "./artifacts.ts";
import type { Check, Checks } from "./checks.ts";
import { findSource, OwnerGraph, readText } from "./owners.ts";
import { isSettled } from "./progress.ts";
import type { TwinSources } from "./sources.ts";

export interface FluxTwin {
  readonly api: Api;
  readonly signal: AbortSignal;
  readonly sources: TwinSources;
  /** The admission webhook holds all other owners. */
  readonly released: Set<string>;
}

/** Flux's own interval between attempts may be an hour. */
const RETRY_MS = 10_000;
const NO_NETWORK =
  /no such host|could not resolve host|network is unreachable|server misbehaving|conversion webhook/i;

/** In the version that the manifest has, because an older Flux may serve no other. */
function locate({ apiVersion, kind }: Manifest) {
  return { ...defineKind(apiVersion, kind, {}), shape: Kustomizations.shape };
}

/** Requests a reconciliation, which also passes the object through the admission webhook. @returns the request */
export async function touchDeployer(api: Api, manifest: Manifest, signal: AbortSignal): Promise<string> {
  const request = new Date().toISOString();
  const annotations = { "reconcile.fluxcd.io/requestedAt": request };
  await patchObject(api, locate(manifest), { ...manifest, signal }, { metadata: { annotations } });
  return request;
}

/** Has Flux apply one tree. Each owner is released after the owner that applies it, and after its dependencies. */
export class FluxStage {
  readonly #twin: FluxTwin;
  readonly #tree: ServedTree;
  readonly #graph: OwnerGraph;
  readonly #owners: readonly Owner[];
  readonly #earlier: readonly Owner[];
  readonly #requests = new Map<string, { uid: string; request: string; applied?: number }>();

  constructor(twin: FluxTwin, tree: ServedTree, previous: ServedTree) {
    this.#twin = twin;
    this.#tree = tree;
    this.#graph = new OwnerGraph(tree.owners);
    this.#owners = tree.owners.filter(({ name }) => tree.archives.has(name));
    this.#earlier = previous.owners.filter(({ name }) => previous.archives.has(name));
  }

  /** Holds all owners, and does the work of the generators, which do not run. */
  async begin(): Promise<void> {
    const { api, released, signal } = this.#twin;
    released.clear();
    for (const { name, manifest, generator } of this.#earlier) {
      await touchDeployer(api, manifest, signal);
      if (generator !== undefined && !this.#tree.archives.has(name))
        await remove(api, locate(manifest), { ...manifest, signal });
    }
    for (const { manifest } of this.#owners.filter(({ generator }) => generator !== undefined)) {
      const { namespace, name, body } = manifest;
      const object = { metadata: { namespace, name }, spec: getAt(body, "spec") };
      const [kind, key] = [locate(manifest), { namespace, name, signal }];
      if ((await find(api, kind, key)) === undefined) await createObject(api, kind, object, signal);
      else if (!this.#earlier.some((owner) => isDeepStrictEqual(owner.manifest.body, body)))
        await patchObject(api, kind, key, object);
    }
  }

  /** An owner may have read its variables or values before another owner changed them. */
  repeat(): void {
    this.#requests.clear();
  }

  /** @param last all checks of the previous round */
  async advance(last: Checks): Promise<Checks> {
    const { api, signal } = this.#twin;
    const checks = new Map<string, Check>();
    for (const owner of this.#owners)
      checks.set(
        owner.name,
        this.#findBlocker(owner, last) ?? excuseRelease(owner, await this.#reconcile(owner), last),
      );
    for (const { name, manifest } of this.#earlier.filter((owner) => !checks.has(owner.name))) {
      const found = await find(api, locate(manifest), { ...manifest, signal });
      if (found !== undefined && isTerminating(found))
        checks.set(name, { state: "waiting", message: "Flux does not finish deleting it" });
    }
    return checks;
  }

  #findBlocker(owner: Owner, last: Checks): Check | undefined {
    if (this.#twin.released.has(owner.name)) return undefined;
    const isOther = (one: Owner) => one !== owner && this.#owners.includes(one);
    const dependencies = this.#graph.withDependencies([owner]).filter((one) => one !== owner);
    const first = [...this.#graph.withAncestors([owner]), ...dependencies]
      .filter(isOther)
      .find(({ name }) => last.get(name)?.state !== "ok");
    if (first !== undefined) {
      const check = last.get(first.name);
      return {
        state: check !== undefined && isSettled(check) ? "blocked" : "waiting",
        message: `it waits for ${first.name}`,
      };
    }
    const unready = this.#graph
      .withDescendants(
        dependencies.filter((one) => checksHealth(one) && !this.#graph.withAncestors([owner]).includes(one)),
      )
      .flatMap(({ objects }) => objects.map(formatObject))
      .find((name) => [last.get(name)].some((check) => check !== undefined && !isSettled(check)));
    return unready === undefined ? undefined : { state: "waiting", message: `it waits for ${unready}` };
  }

  async #reconcile({ name, manifest }: Owner): Promise<Check> {
    const { api, released, signal, sources } = this.#twin;
    const archive = this.#tree.archives.get(name);
    if (!Buffer.isBuffer(archive)) return archive ?? UNFINISHED;
    const found = await find(api, locate(manifest), { ...manifest, signal });
    if (found === undefined) return { state: "blocked", message: "it does not exist on the twin" };
    if (found.spec.suspend) return { state: "idle", message: "it is suspended" };
    // The repository does not show everything about a generated Kustomization.
    const source = findSource(found.spec.sourceRef === undefined ? manifest : { ...manifest, body: found });
    await sources.publish(source, archive, signal);
    const { uid, generation } = found.metadata;
    const sent = this.#requests.get(name);
    const isHandled = sent?.uid === uid && found.status.lastHandledReconcileAt === sent.request;
    // A Kustomization is not Ready during each periodic run, whose end would look like progress.
    if (isHandled && sent.applied === generation && findCondition(found, "Ready", "Unknown")) return APPLIED;
    const check = isHandled ? checkDeployer(found) : UNFINISHED;
    if (isHandled && check === APPLIED && manifest.kind === "Kustomization") sent.applied = generation;
    const isStuck =
      isHandled && findCondition(found, "Ready", "False") && Date.now() - Date.parse(sent.request) > RETRY_MS;
    if (sent?.uid !== uid || isStuck) {
      released.add(name);
      this.#requests.set(name, { uid, request: await touchDeployer(api, manifest, signal) });
    }
    return check;
  }
}

/** Helm waits for all of a release's workloads, including those that cannot run on the twin. */
function excuseRelease({ manifest, objects }: Owner, check: Check, last: Checks): Check {
  const blocked = objects.map(formatObject).find((one) => last.get(one)?.state === "blocked");
  if (isSettled(check) || manifest.kind !== "HelmRelease" || blocked === undefined) return check;
  return { state: "blocked", message: `it waits for ${blocked}` };
}

const APPLIED: Check = { state: "ok", message: "Flux applied it" };
const UNFINISHED: Check = { state: "waiting", message: "Flux has not finished applying it" };

function checksHealth({ manifest: { body } }: Owner): boolean {
  return readText(body, "spec.wait") === "true" || getList(body, "spec.healthChecks").length > 0;
}

function checkDeployer(object: FluxObject): Check {
  const verdict = assessAttempt(object);
  if (verdict.kind === "true") return APPLIED;
  const log = findReleaseError(object, verdict) ?? verdict.words;
  if (verdict.kind !== "false" || NO_ARTIFACT.test(verdict.words)) return { ...UNFINISHED, log };
  if (NO_NETWORK.test(log))
    return { state: "blocked", message: "it needs a server that the twin cannot reach", log };
  return { state: "failing", message: `Flux cannot apply it (${verdict.condition.reason})`, log };
}
