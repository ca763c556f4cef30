import { setTimeout as delay } from "node:timers/promises";
import { formatObject } from "../owner.ts";
import { ignoreUnreachableApi } from "../../../support/errors/failure.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { isReady, isTerminating } from "../../../clients/kubernetes/model/meta.ts";
import { listClaimNames, Pods } from "../../../clients/kubernetes/model/pod.ts";
import { list } from "../../../clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims } from "../../../clients/kubernetes/model/storage.ts";
import { Jobs, WORKLOAD_KINDS } from "../../../clients/kubernetes/model/workload.ts";
import type { CastleRun } from "../../../cluster/infrastructure/castle-run.ts";
import { withApiRetry } from "../../../cluster/infrastructure/cluster-access.ts";
import { interruptible } from "../../../support/interruptible.ts";
import type { ServedTree } from "./artifacts.ts";
import {
  type Check,
  type Checks,
  checkWorkloads,
  listUnpulled,
  nameObject,
  nameOwner,
  type TwinObjects,
} from "./checks.ts";
import { FluxStage, type FluxTwin } from "./flux-stage.ts";
import { relaxWebhooks } from "./hold-twin.ts";
import type { TwinImages } from "./images.ts";
import { addLogs } from "./logs.ts";
import { checkOperated } from "./operators.ts";
import { isSettled, Progress } from "./progress.ts";
import { replaceStuckPods, restartHelm, restartStalePods } from "./restarts.ts";
import { isStoppedFlux, type Scope } from "./scope.ts";
import { checkServices } from "./services.ts";
import { parseNamespace, type StageResult } from "./verdict.ts";

export interface RunningTwin extends FluxTwin, Pick<CastleRun, "report" | "timeout"> {
  readonly api: KubernetesApi;
  readonly scope: Scope;
  readonly images: TwinImages;
  /** NAMESPACE/NAME of the claims that the backup knows. */
  readonly claims: ReadonlySet<string>;
  /** Why a workload lacks its data, by its name. */
  readonly listUntestable: () => Promise<ReadonlyMap<string, string>>;
  /** The values of all Secrets so far. */
  readonly secrets: Set<string>;
}

export interface StageOptions {
  readonly id: "base" | "change" | "revert";
  readonly tree: ServedTree;
  readonly previous: ServedTree;
  /** Undefined in the first stage, in which a failure only excludes the object from the rehearsal. */
  readonly base?: Checks;
}

const POLL_INTERVAL_MS = 2_000;

/** Applies a tree on the twin, and watches until everything works or something has failed for good. */
export class Stage {
  readonly #twin: RunningTwin;
  readonly #options: StageOptions;
  readonly #flux: FluxStage;
  /** What does not work on the twin even without the change. */
  readonly #excluded: Map<string, Check>;
  readonly #leftovers = new Set<string>();
  #checks: Checks = new Map();

  constructor(twin: RunningTwin, options: StageOptions) {
    this.#twin = twin;
    this.#options = options;
    this.#flux = new FluxStage(twin, options.tree, options.previous);
    this.#excluded = new Map([...(options.base ?? [])].filter(([, { state }]) => state === "blocked"));
  }

  async run(): Promise<StageResult> {
    const [twin, { id, base }] = [this.#twin, this.#options];
    const retry = <T>(work: () => Promise<T>) => withApiRetry(twin, work);
    const { pods, jobs } = await retry(() => this.#readObjects());
    for (const { metadata } of [...jobs, ...pods.filter((pod) => base !== undefined && !isReady(pod))])
      this.#leftovers.add(metadata.uid);
    await retry(() => this.#flux.begin());
    if (base !== undefined) await retry(() => restartHelm(twin));
    // Each of these follows once everything has settled.
    const steps =
      base === undefined
        ? []
        : [async () => this.#flux.repeat(), () => restartStalePods(twin, pods, id === "revert")];
    let progress = new Progress(twin.timeout);
    for (;;) {
      await interruptible(twin.signal, delay(POLL_INTERVAL_MS));
      this.#checks = await retry(() => this.#observe(steps.length === 0));
      const open = [...this.#checks].filter(([, check]) => !isSettled(check));
      const message = open
        .slice(0, 1)
        .map(([name, check]) => `${name}: ${check.message}`)
        .join("");
      if (message !== "") twin.report({ type: "progress", id, message });
      const end = progress.assess(this.#checks, performance.now());
      const step = open.length === 0 ? steps.shift() : undefined;
      if (step !== undefined) await retry(step);
      else if (end === undefined) continue;
      else if (end === "settled" || base !== undefined)
        return retry(() => this.#conclude(end === "timed-out"));
      else await this.#exclude(open.filter(([, { state }]) => end === "timed-out" || state !== "waiting"));
      progress = new Progress(twin.timeout);
    }
  }

  async #exclude(failed: readonly (readonly [string, Check])[]): Promise<void> {
    for (const [name, { message, log }] of await withApiRetry(this.#twin, () =>
      addLogs(this.#twin, new Map(failed)),
    ))
      this.#excluded.set(name, {
        state: "blocked",
        message: `it fails on the twin without the change: ${message}`,
        log,
      });
  }

  async #readObjects(): Promise<TwinObjects> {
    const { api, scope, signal } = this.#twin;
    const runs = ({ metadata: { namespace, name } }: { metadata: { namespace: string; name: string } }) =>
      namespace === scope.flux
        ? /^(?:kustomize|helm)-controller/.test(name) ||
          (scope.running.has(namespace) && !isStoppedFlux(name))
        : scope.running.has(namespace) || (namespace === "kube-system" && name.startsWith("coredns"));
    const workloads = await Promise.all(WORKLOAD_KINDS.map((kind) => list(api, kind, { signal })));
    return {
      workloads: workloads.flat().filter(runs),
      jobs: (await list(api, Jobs, { signal })).filter(runs),
      pods: (await list(api, Pods, { signal })).filter(runs),
    };
  }

  async #observe(requestsPages: boolean): Promise<Checks> {
    const { api, images, scope, signal } = this.#twin;
    const { id, base } = this.#options;
    await relaxWebhooks(api, signal).catch(ignoreUnreachableApi);
    // Flux is read first, so that the workloads are at least as new as what it has applied.
    const deployers = await this.#flux.advance(this.#checks);
    const objects = await this.#readObjects();
    await images.supply(objects.pods.flatMap(listUnpulled));
    if (id === "revert") await replaceStuckPods(this.#twin, objects, this.#leftovers);
    const checks = checkWorkloads(objects, {
      leftovers: this.#leftovers,
      checkImage: (image) => images.check(image),
    });
    for (const name of this.#listOperated())
      if (!checks.has(name)) checks.set(name, { state: "waiting", message: "its operator creates no pods" });
    for (const [name, message] of await this.#twin.listUntestable())
      if (checks.has(name)) checks.set(name, { state: "blocked", message });
    const state = [...deployers.values()].every(isSettled) ? "failing" : "waiting";
    for (const name of this.#listDeclared())
      if (base?.has(name) === true && !checks.has(name))
        checks.set(name, { state, message: "it is in the repository, but no longer exists" });
    const all = new Map([...checks, ...deployers, ...this.#excluded]);
    if (requestsPages && [...all.values()].every(isSettled)) {
      const pods = objects.pods.filter(({ metadata }) => scope.tested.has(metadata.namespace));
      const late = [
        ...(await checkServices(api, { pods, base, signal })),
        ...(await checkOperated(api, this.#listChangedResources(), pods, signal)),
      ];
      return new Map([...all, ...late, ...this.#excluded]);
    }
    return base === undefined ? all : this.#excuseNeighbors(all, checks);
  }

  #listChangedResources() {
    const { changed, operated } = this.#twin.scope;
    const names = new Set(operated.map(({ object }) => object).filter((name) => changed.has(name)));
    return this.#options.tree.owners.flatMap(({ objects }) =>
      objects.filter((object) => names.has(formatObject(object))),
    );
  }

  #listDeclared(): readonly string[] {
    return this.#options.tree.owners.flatMap(({ objects }) =>
      objects.filter(({ apiVersion }) => apiVersion === "apps/v1").map(formatObject),
    );
  }

  /** Without those that the change removes. */
  #listOperated(): readonly string[] {
    const { changed, operated } = this.#twin.scope;
    const objects = this.#options.tree.owners.flatMap((owner) => owner.objects);
    return operated
      .filter(({ ownsPods }) => ownsPods)
      .map(({ object }) => object)
      .filter((name) => !changed.has(name) || objects.some((object) => formatObject(object) === name));
  }

  /** Marks failures as `blocked` if their namespace has a workload that the twin cannot run, because they may need it. */
  #excuseNeighbors(all: Checks, workloads: Checks): Checks {
    const blocked = [...workloads.keys()].filter(
      (name) => all.get(name)?.state === "blocked" && !this.#excluded.has(name),
    );
    return new Map(
      [...all].map(([name, check]) => {
        const namespace =
          this.#options.tree.owners.find((owner) => owner.name === name)?.release?.namespace ??
          parseNamespace(name);
        const cause = blocked.find((one) => parseNamespace(one) === namespace);
        if (cause === undefined || isSettled(check)) return [name, check];
        return [name, { ...check, state: "blocked", message: `${check.message}, and it may need ${cause}` }];
      }),
    );
  }

  async #conclude(isTimedOut: boolean): Promise<StageResult> {
    const { api, scope, signal } = this.#twin;
    const { pods } = await this.#readObjects();
    const claims = (await list(api, PersistentVolumeClaims, { signal }))
      .filter((claim) => scope.running.has(claim.metadata.namespace) && !isTerminating(claim))
      .filter(({ metadata }) => !metadata.ownerReferences.some(({ kind }) => kind === "Pod"))
      .map((claim) => {
        const { namespace, name, uid } = claim.metadata;
        const users = pods.filter(
          ({ metadata, spec }) => metadata.namespace === namespace && listClaimNames(spec).includes(name),
        );
        return [
          nameObject(claim),
          {
            uid,
            volume: claim.spec.volumeName,
            isNew: !this.#twin.claims.has(`${namespace}/${name}`),
            users: users.map(nameOwner),
          },
        ] as const;
      });
    return { checks: await addLogs(this.#twin, this.#checks), claims: new Map(claims), isTimedOut };
  }
}
