import { quoteMessage } from "../../../support/quote.ts";
import {
  annotateReconcile,
  findFailedDependency,
  fluxObjectPath,
  isUnknownKind,
  readyCondition,
} from "../../../gitops/flux-client.ts";
import type { KubernetesApi } from "../../../kubernetes/api.ts";
import { assessCondition } from "../../../kubernetes/conditions.ts";
import { type AppObject, findReferenced, formatObject } from "./app-objects.ts";
import { isHandled } from "./flux-state.ts";

/** An object that has not applied the push. */
export interface Obstacle {
  readonly object: AppObject;
  /** Flux's own message. */
  readonly words: string;
  /** `dependent`: it lacks something that another application may be installing. */
  readonly state: "working" | "dependent" | "failed";
}

type Progress = Promise<Obstacle | undefined>;

/** Errors of a HelmRelease before it gets to its chart. */
const EARLY_ERROR = /^(?:ValuesError|AccessDenied|InvalidCELExpression|ArtifactFailed: Could not load)/;

/** Follows applications through Flux's objects. A result that may be older than the push counts only after a retry. */
export class AppProgress {
  readonly #api: KubernetesApi;
  readonly #signal: AbortSignal;
  /** The time of the request, by object and generation. */
  readonly #requests = new Map<string, string>();

  constructor(api: KubernetesApi, signal: AbortSignal) {
    this.#api = api;
    this.#signal = signal;
  }

  /** @param isLast no other application is making progress @returns undefined when the object is done */
  async check(object: AppObject, all: readonly AppObject[], isLast: boolean): Progress {
    const { kind, words } = assessCondition(object, "Ready");
    if (object.metadata.deletionTimestamp !== undefined)
      return {
        object,
        words: `it is being removed${kind === "false" ? `: ${words}` : ""}`,
        state: "working",
      };
    const dependency = findFailedDependency(
      object,
      all.filter((one) => one.kind === object.kind),
    );
    if (dependency !== undefined)
      return (await this.check(dependency, all, isLast)) ?? describe(object, "working");
    if (object.kind === "HelmRelease") return this.#checkRelease(object, all);
    const fetched = findReferenced(all, object, object.spec.sourceRef)?.status.artifact?.revision;
    if (kind === "true" && object.status.lastAppliedRevision === fetched) return undefined;
    if (kind !== "false") return describe(object, "working");
    const isDependent =
      isUnknownKind(words) || /namespaces "[^"]+" not found|failed calling webhook/.test(words);
    return isDependent && !isLast ? describe(object, "dependent") : this.#retry(object);
  }

  async #checkRelease(release: AppObject, all: readonly AppObject[]): Progress {
    const { metadata, spec, status } = release;
    const working = describe(release, "working");
    // Until then, its HelmChart may be that of the previous spec.
    if (!status.conditions.some((one) => one.observedGeneration === metadata.generation)) return working;
    const [namespace, name = ""] = status.helmChart?.split("/") ?? [];
    const chart = findReferenced(all, release, spec.chartRef ?? { kind: "HelmChart", namespace, name });
    const obstacle = chart === undefined ? undefined : await this.#checkChart(chart, all);
    if (obstacle !== undefined) return obstacle;
    const { kind, words } = assessCondition(release, "Ready");
    if (kind === "waiting" || (chart !== undefined && words.startsWith("SourceNotReady"))) return working;
    if (chart !== undefined && !hasAttempted(release, chart) && !EARLY_ERROR.test(words)) return working;
    if (kind === "true" && status.conditions.some(({ type }) => type === "Reconciling")) return working;
    // Flux does not watch values. A request is safe only now: it would cancel a running installation.
    if (spec.valuesFrom.length > 0) return this.#retry(release);
    return kind === "true" ? undefined : describe(release, "failed");
  }

  /** A HelmChart does not repeat the error of its repository, whose index may also be too old for a new version. */
  async #checkChart(chart: AppObject, all: readonly AppObject[]): Progress {
    const repository = findReferenced(all, chart, chart.spec.sourceRef);
    // A HelmRepository for an OCI registry has no status.
    const isSuspect =
      repository !== undefined && repository.spec.type !== "oci" && readyCondition(chart)?.status !== "True";
    return (isSuspect ? await this.#retry(repository) : undefined) ?? this.#retry(chart);
  }

  /** Triggers another reconciliation of an idle object, and reports its result. */
  async #retry(object: AppObject): Progress {
    const { metadata, spec, status } = object;
    const { kind } = assessCondition(object, "Ready");
    if (kind === "waiting") return describe(object, "working");
    const key = `${formatObject(object)} ${metadata.generation}`;
    const request = this.#requests.get(key);
    if (spec.suspend || (request !== undefined && isHandled(status.lastHandledReconcileAt, request)))
      return kind === "true" ? undefined : describe(object, "failed");
    if (request === undefined) {
      const at = new Date().toISOString();
      const response = await annotateReconcile(
        this.#api,
        fluxObjectPath(object.kind, metadata),
        at,
        this.#signal,
      );
      if (response.status === 200) this.#requests.set(key, at);
    }
    return describe(object, "working");
  }
}

function describe(object: AppObject, state: Obstacle["state"]): Obstacle {
  // After a rollback or the last retry, only this condition has Helm's error.
  const release = object.status.conditions.find(
    ({ type, status }) => type === "Released" && status === "False",
  );
  const { words } = assessCondition(object, "Ready");
  const cause = state === "failed" && !EARLY_ERROR.test(words) ? release?.message : undefined;
  return { object, words: quoteMessage(cause ?? words), state };
}

function hasAttempted({ status }: AppObject, chart: AppObject): boolean {
  const { revision = "" } = chart.status.artifact ?? {};
  return chart.kind === "OCIRepository"
    ? revision.split("@").at(-1) === status.lastAttemptedRevisionDigest
    : normalizeVersion(revision) === normalizeVersion(status.lastAttemptedRevision ?? "");
}

/** A tag in a registry may have a leading v, and has _ for +. */
function normalizeVersion(version: string): string {
  return version.replace(/^v/, "").replace("_", "+");
}
