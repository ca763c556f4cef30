import { findCondition, isReady, isTerminating } from "../kubernetes/model/meta.ts";
import { type Api, listIfServed } from "../kubernetes/model/read.ts";
import { objectName } from "../kubernetes/object.ts";
import { quoteMessage } from "../../support/quote.ts";
import { findReferenced, FLUX_KINDS, type FluxObject } from "./model.ts";
import { assessAttempt, findFailedDependency, isUnknownKind } from "./readiness.ts";
import { isHandled, requestReconcile } from "./request.ts";

const SOURCE_KINDS = ["GitRepository", "HelmRepository", "OCIRepository", "HelmChart"] as const;

/** Reads in the order of cause and effect, so that no object is older than the Kustomization that applied it. */
export async function listFluxObjects(api: Api, signal: AbortSignal): Promise<readonly FluxObject[]> {
  const objects: FluxObject[] = [];
  for (const kinds of [["Kustomization"], ["HelmRelease"], SOURCE_KINDS] as const) {
    const lists = await Promise.all(kinds.map((kind) => listIfServed(api, FLUX_KINDS[kind], { signal })));
    objects.push(...lists.flatMap((items) => items ?? []));
  }
  return objects;
}

/** An object that has not applied the push. */
export interface AppFinding {
  readonly object: FluxObject;
  /** Flux's own message. */
  readonly words: string;
  /** `dependent`: it lacks something that another application may be installing. */
  readonly state: "working" | "dependent" | "failed";
}

type Progress = Promise<AppFinding | undefined>;

/** Errors of a HelmRelease before it gets to its chart. */
const EARLY_ERROR = /^(?:ValuesError|AccessDenied|InvalidCELExpression|ArtifactFailed: Could not load)/;

/** Follows applications through Flux's objects. A result that may be older than the push counts only after a retry. */
export class AppProgress {
  readonly #api: Api;
  readonly #signal: AbortSignal;
  /** The time of the request, by object and generation. */
  readonly #requests = new Map<string, string>();

  constructor(api: Api, signal: AbortSignal) {
    this.#api = api;
    this.#signal = signal;
  }

  /** @param isLast no other application is making progress @returns undefined when the object is done */
  async check(object: FluxObject, all: readonly FluxObject[], isLast: boolean): Progress {
    const { kind, words } = assessAttempt(object);
    if (isTerminating(object))
      return {
        object,
        words: `it is being removed${kind === "false" ? `: ${words}` : ""}`,
        state: "working",
      };
    const dependency = findFailedDependency(object, all);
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

  async #checkRelease(release: FluxObject, all: readonly FluxObject[]): Progress {
    const { metadata, spec, status } = release;
    const working = describe(release, "working");
    // Until then, its HelmChart may be that of the previous spec.
    if (!status.conditions.some((one) => one.observedGeneration === metadata.generation)) return working;
    const [namespace, name = ""] = status.helmChart?.split("/") ?? [];
    const chart = findReferenced(all, release, spec.chartRef ?? { kind: "HelmChart", namespace, name });
    const finding = chart === undefined ? undefined : await this.#checkChart(chart, all);
    if (finding !== undefined) return finding;
    const { kind, words } = assessAttempt(release);
    if (kind === "waiting" || (chart !== undefined && words.startsWith("SourceNotReady"))) return working;
    if (chart !== undefined && !hasAttempted(release, chart) && !EARLY_ERROR.test(words)) return working;
    if (kind === "true" && findCondition(release, "Reconciling") !== undefined) return working;
    // Flux does not watch values. A request is safe only now: it would cancel a running installation.
    if (spec.valuesFrom.length > 0) return this.#retry(release);
    return kind === "true" ? undefined : describe(release, "failed");
  }

  /** A HelmChart does not repeat the error of its repository, whose index may also be too old for a new version. */
  async #checkChart(chart: FluxObject, all: readonly FluxObject[]): Progress {
    const repository = findReferenced(all, chart, chart.spec.sourceRef);
    // A HelmRepository for an OCI registry has no status.
    const isSuspect = repository !== undefined && repository.spec.type !== "oci" && !isReady(chart);
    return (isSuspect ? await this.#retry(repository) : undefined) ?? this.#retry(chart);
  }

  /** Triggers another reconciliation of an idle object, and reports its result. */
  async #retry(object: FluxObject): Progress {
    const { metadata, spec, status } = object;
    const { kind } = assessAttempt(object);
    if (kind === "waiting") return describe(object, "working");
    const key = `${objectName(object)} ${metadata.generation}`;
    const request = this.#requests.get(key);
    if (spec.suspend || (request !== undefined && isHandled(status.lastHandledReconcileAt, request)))
      return kind === "true" ? undefined : describe(object, "failed");
    if (request === undefined) {
      const at = new Date().toISOString();
      const response = await requestReconcile(this.#api, object, at, this.#signal);
      if (response.status === 200) this.#requests.set(key, at);
    }
    return describe(object, "working");
  }
}

function describe(object: FluxObject, state: AppFinding["state"]): AppFinding {
  // After a rollback or the last retry, only this condition has Helm's error.
  const release = findCondition(object, "Released", "False");
  const { words } = assessAttempt(object);
  const cause = state === "failed" && !EARLY_ERROR.test(words) ? release?.message : undefined;
  return { object, words: quoteMessage(cause ?? words), state };
}

function hasAttempted({ status }: FluxObject, chart: FluxObject): boolean {
  const { revision = "" } = chart.status.artifact ?? {};
  return chart.kind === "OCIRepository"
    ? revision.split("@").at(-1) === status.lastAttemptedRevisionDigest
    : normalizeVersion(revision) === normalizeVersion(status.lastAttemptedRevision ?? "");
}

/** A tag in a registry may have a leading v, and has _ for +. */
function normalizeVersion(version: string): string {
  return version.replace(/^v/, "").replace("_", "+");
}
