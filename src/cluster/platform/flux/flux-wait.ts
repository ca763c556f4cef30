import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreUnreachableApi } from "../../../support/errors/failure.ts";
import { adviseOnFailure, isInvalidManifest, isUnknownKind } from "../../../clients/flux/readiness.ts";
import { isHandled } from "../../../clients/flux/request.ts";
import {
  findGracePeriod,
  GRACE_PERIOD_MS,
  type Observation,
  waitForFlux,
} from "../../../clients/flux/wait.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import type { Verdict } from "../../../clients/kubernetes/conditions.ts";
import { isPullingNameServer } from "../../../clients/kubernetes/image-pulls.ts";
import { runStep } from "../../../support/journal/step.ts";
import { FLUX_NAMESPACE } from "../../../manifests/platform/flux-controller.ts";
import { isRoot, SYNC_NAME } from "../../../manifests/platform/flux-sync.ts";
import { FORMER_COMPONENT } from "../../../formats/cluster/former-component.ts";
import { stretchInterval, tryPoll } from "../../../support/poll.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { withApiRetry } from "../../infrastructure/cluster-access.ts";
import { quoteMessage } from "../../../support/quote.ts";
import {
  allReady,
  type BranchTip,
  findDueSources,
  type FluxComponent,
  type FluxState,
  readFluxState,
  reconcileNow,
} from "./flux-state.ts";
import { describeCommand, StalledWorkloads } from "./stalled-workloads.ts";

/** Milliseconds between queries. */
const POLL_INTERVAL_MS = 300;
/** A busy API server is queried after at most this many intervals. */
const MAX_INTERVALS = 5;

/** Queries Flux for all waits together. */
export class FluxWatcher {
  readonly api: KubernetesApi;
  /** Milliseconds between queries. */
  readonly interval: number;
  readonly #signal: AbortSignal;
  readonly #stalls: StalledWorkloads;
  #nextQueryAt = -Infinity;
  #state: Promise<FluxState> | undefined;
  /** As the last query found them. */
  #components: FluxState["components"] = new Map();

  /**
   * @param nodes resolves once every node is Ready; if omitted, they are assumed to be
   * @param tolerated components whose stuck pods are not an error
   */
  constructor(
    api: KubernetesApi,
    signal: AbortSignal,
    {
      interval = POLL_INTERVAL_MS,
      nodes,
      tolerated = [],
    }: {
      readonly interval?: number;
      readonly nodes?: Promise<unknown>;
      readonly tolerated?: readonly string[];
    } = {},
  ) {
    this.api = api;
    this.interval = interval;
    this.#signal = signal;
    // A newer revision may fix a component's pods. The Flux pods always count: without them it applies nothing.
    const isIgnored = (name: string) =>
      // Flux is about to remove it.
      name === FORMER_COMPONENT ||
      tolerated.includes(name) ||
      (!isRoot(name) && this.#components.get(name)?.isOutdated === true);
    this.#stalls = new StalledWorkloads(api, signal, { nodes, isIgnored });
  }

  /** @throws CastleError platform/stalled if a workload is stuck */
  latest(): Promise<FluxState> {
    const begin = performance.now();
    if (this.#state === undefined || begin >= this.#nextQueryAt) {
      this.#nextQueryAt = Infinity;
      this.#state = this.#query().finally(() => {
        const duration = performance.now() - begin;
        this.#nextQueryAt = begin + stretchInterval(this.interval, MAX_INTERVALS * this.interval, duration);
      });
    }
    return this.#state;
  }

  /**
   * Whether a slow image pull explains a component's failure. Flux reports one after a Deployment's progress deadline
   * or its own timeout, and recovers on its own when the pods start.
   */
  async isPulling(component: string, failure: string): Promise<boolean> {
    const isOwn = failure.startsWith("HealthCheckFailed");
    // While Flux upgrades itself, no source-controller serves the artifacts.
    const lacksSource = failure.startsWith("ArtifactFailed");
    if (!isOwn && !lacksSource && !failure.includes("failed calling webhook")) return false;
    const other = lacksSource ? SYNC_NAME : undefined;
    return (await this.#stalls.isPulling(isOwn ? component : other).catch(ignoreUnreachableApi)) ?? true;
  }

  /** Keeps the failed image pulls of an earlier attempt from failing this one. */
  retryPulls(): Promise<void> {
    return this.#stalls.retryPulls();
  }

  async #query(): Promise<FluxState> {
    const [state] = await Promise.all([readFluxState(this.api, this.#signal), this.#stalls.assertProgress()]);
    this.#components = state.components;
    return state;
  }
}

type WaitContext = Pick<CastleRun, "signal" | "timeout">;

/** Triggers a fetch of the sources that lack the branch's tip, and waits for them. */
export async function fetchDueSources(
  run: WaitContext,
  watcher: FluxWatcher,
  names: readonly string[],
  tip: BranchTip,
): Promise<void> {
  const { due, request } = await withApiRetry(run, async () => {
    const found = findDueSources(await watcher.latest(), names, tip);
    return { due: found, request: await reconcileNow(watcher.api, "GitRepository", found, run.signal) };
  });
  await waitForSources(run, watcher, due, request);
}

/**
 * Waits until Flux has fetched the repository for each of these sources.
 * @param request the request that they must have handled; undefined: any artifact will do
 * @returns the revision of the first, BRANCH@sha1:COMMIT
 */
export async function waitForSources(
  run: WaitContext,
  watcher: FluxWatcher,
  names: readonly string[],
  request: string | undefined,
): Promise<string> {
  // Stays true after the pull, because Flux waits longer before each new attempt.
  let isDnsLate = false;
  const isPulling = async (failure: string) => {
    if (!/\blookup\b/.test(failure)) return false;
    if (await isPullingNameServer(watcher.api, run.signal).catch(ignoreUnreachableApi)) isDnsLate = true;
    return isDnsLate;
  };
  const revisions = await Promise.all(
    names.map((name) =>
      waitForVerdict(run, watcher, {
        kind: "GitRepository",
        name,
        isPulling,
        read: ({ sources }) => {
          const source = sources.get(name);
          const isDone = request === undefined || isHandled(source?.handled, request);
          const gracePeriod = findGracePeriod("GitRepository", source?.verdict.words ?? "");
          return {
            verdict: source?.verdict,
            answer: isDone ? source?.revision : undefined,
            // Until then, a failure is that of an earlier attempt.
            gracePeriod: isDone ? gracePeriod : undefined,
          };
        },
      }),
    ),
  );
  return revisions[0] ?? "";
}

/**
 * Waits, with one step for each component, until Flux has applied the latest revision and everything in it is healthy.
 * Flux's own Kustomization defines the others. While it is still pending, their failures do not count: they may come
 * from an old definition, such as a folder that has moved.
 * @param request the request that they must have handled, if any
 */
export async function waitForKustomizations(
  run: WaitContext & Pick<CastleRun, "report">,
  watcher: FluxWatcher,
  components: readonly string[],
  request?: string,
): Promise<void> {
  await Promise.all(
    components.map((name) =>
      runStep(run.report, { id: `component-${name}`, title: `Flux: ${name}` }, async () => {
        await waitForVerdict(run, watcher, {
          kind: "Kustomization",
          name,
          isPulling: (failure) => watcher.isPulling(name, failure),
          read: (state) => {
            const found = state.components.get(name);
            const isDone = request === undefined || isHandled(found?.handled, request);
            const isDefined = isRoot(name) || allReady(state, components.filter(isRoot));
            const isFinal = request !== undefined && isHopeless(found, components.length);
            const gracePeriod = isFinal ? 0 : GRACE_PERIOD_MS.retried;
            return {
              verdict: found?.verdict,
              answer: isDone && found?.current === true ? true : undefined,
              gracePeriod: isDone && isDefined ? gracePeriod : undefined,
            };
          },
        });
      }),
    ),
  );
}

/** @param applying the number of components that are being applied; another one may install a missing kind */
function isHopeless(component: FluxComponent | undefined, applying: number): boolean {
  if (component === undefined || component.isOutdated) return false;
  const { words } = component.verdict;
  return isInvalidManifest(words) || (isUnknownKind(words) && applying === 1);
}

interface Wait<T> {
  readonly kind: "GitRepository" | "Kustomization";
  readonly name: string;
  readonly isPulling: (failure: string) => Promise<boolean>;
  readonly read: (state: FluxState) => {
    readonly verdict: Verdict | undefined;
    readonly answer: T | undefined;
    /** Milliseconds for which a failure like this one may be temporary; undefined: it does not count yet. */
    readonly gracePeriod: number | undefined;
  };
}

function waitForVerdict<T>(
  { signal, timeout }: WaitContext,
  watcher: FluxWatcher,
  { kind, name, read, isPulling }: Wait<T>,
): Promise<T> {
  const object = `${kind} ${FLUX_NAMESPACE}/${name}`;
  const command = describeCommand({ kind, metadata: { namespace: FLUX_NAMESPACE, name } });
  let waitsForImage = false;
  const observe = async (): Promise<Observation<T>> => {
    const { verdict, answer, gracePeriod } = read(await watcher.latest());
    if (verdict === undefined) return {};
    if (verdict.kind === "true" && answer !== undefined) return { result: answer };
    const message = quoteMessage(verdict.words);
    if (verdict.kind !== "false" || gracePeriod === undefined)
      return { message, hasRecovered: verdict.kind === "true" };
    const { lastTransitionTime: _changed, lastUpdateTime: _updated, ...condition } = verdict.condition;
    const error = new CastleError("kubernetes/not-ready", {
      message: `${object} is not Ready: ${message}`,
      hint:
        kind === "GitRepository"
          ? `run castle up to reapply the credentials from the secret store, or CASTLE_GIT_TOKEN=USER:TOKEN castle up to add credentials for a private HTTPS repository; ${command}`
          : (adviseOnFailure(verdict.words) ?? command),
      details: { object, condition },
    });
    if (verdict.final) throw error;
    const isExcused = async () => (waitsForImage = await isPulling(verdict.words));
    return { message, failure: { error, gracePeriod, isExcused } };
  };
  return waitForFlux(observe, {
    interval: watcher.interval,
    timeout,
    signal,
    onTimeout: (last = "not found") =>
      new CastleError("kubernetes/timed-out", {
        message: `${object} did not reach the revision in Git within ${timeout / 1000} s: ${last}`,
        hint: waitsForImage
          ? "the nodes are still pulling images: run the command again, or use a longer --timeout"
          : command,
        details: { object },
      }),
  });
}

/** Milliseconds between queries for components that can continue. */
const REQUEST_INTERVAL_MS = 100;

/**
 * Flux checks a component that depends on another only some seconds after that one is ready. This requests it
 * immediately, until the signal fires. Best effort: errors are ignored; the wait for the components reports the
 * outcome.
 */
export async function reconcileDependents(watcher: FluxWatcher, signal: AbortSignal): Promise<void> {
  const requested = new Map<string, number>();
  const requestWaiting = async () => {
    const { components } = await watcher.latest();
    const ready = [...components.values()].filter(({ current }) => current).length;
    const waiting = [...components].flatMap(([name, { verdict }]) =>
      verdict.words.startsWith("DependencyNotReady") && requested.get(name) !== ready ? [name] : [],
    );
    for (const name of waiting) requested.set(name, ready);
    await reconcileNow(watcher.api, "Kustomization", waiting, signal);
  };
  await tryPoll(requestWaiting, { interval: REQUEST_INTERVAL_MS, timeout: Infinity, signal }).catch(
    () => undefined,
  );
}
