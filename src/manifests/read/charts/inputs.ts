import { isFailure } from "../../../support/errors/failure.ts";
import type { Fields } from "../repository/objects.ts";
import type { ChartFailure, Release } from "./release.ts";

/** By their paths in the chart. Subcharts are unpacked. */
export type ChartFiles = ReadonlyMap<string, Buffer>;

export interface RemoteChart {
  /** A Helm repository, or oci://HOST/PATH of the chart itself. */
  readonly url: string;
  readonly name: string;
  /** A version or a range; for a registry also a tag or a digest. */
  readonly version: string;
  /** `version` is not a range, even if it looks like one. */
  readonly isTag?: boolean;
  readonly tagFilter?: string;
  readonly isInsecure?: boolean;
}

export interface LocalChart {
  /** Covers the dependencies too. */
  readonly digest: string;
  readonly version: string;
  readonly files: ChartFiles;
  /** What is not in `files`. A chart with a failure here still has a digest, so a change to it is noticed. */
  readonly dependencies: readonly (ChartSource | ChartFailure)[];
}

export type ChartSource = RemoteChart | LocalChart;

export type ValuesLayer =
  | { readonly values: Fields }
  /** A file in the chart. */
  | { readonly file: string; readonly isOptional: boolean }
  /** As in `helm --set`. */
  | { readonly path: string; readonly value: unknown };

/** All that decides how a release is rendered. */
export interface ReleaseInputs extends Omit<Release, "key"> {
  readonly source: ChartSource | ChartFailure;
  /** Later ones win. */
  readonly layers: readonly (ValuesLayer | ChartFailure)[];
  /** They replace the chart's values.yaml. */
  readonly defaults?: readonly (ValuesLayer | ChartFailure)[];
  /** Inputs that castle cannot read. They only change the key. */
  readonly opaque?: unknown;
  readonly lacksValues?: boolean;
  /** Flux adds the source's revision to the chart's version. */
  readonly tracksRevision?: boolean;
  /** The fields of one kustomization each. */
  readonly postRenderers?: readonly Fields[];
  readonly commonMetadata?: Fields;
  readonly skipsCrds: boolean;
  readonly skipsHooks?: boolean;
  readonly isUpgrade?: boolean;
  readonly skipsSchema?: boolean;
  /** kustomize leaves it to later steps to give objects a namespace. */
  readonly skipsNamespace?: boolean;
  readonly kubernetesVersion?: string;
  readonly apiVersions?: readonly string[];
}

/** Ends the work on one chart, and becomes its `ChartFailure`. */
export class ChartError extends Error {
  readonly isRejected: boolean;

  constructor(message: string, isRejected = false) {
    super(message);
    this.isRejected = isRejected;
  }
}

/** @throws interruptions and bugs */
export function toFailure(error: unknown): ChartFailure {
  if (error instanceof ChartError) return { failure: error.message, isRejected: error.isRejected };
  if (isFailure(error)) return { failure: error.message, isRejected: false };
  if (error instanceof Error && "syscall" in error && "code" in error)
    return { failure: `a file cannot be read or written (${String(error.code)})`, isRejected: false };
  throw error;
}

export function attempt<T>(work: () => T): T | ChartFailure {
  try {
    return work();
  } catch (error) {
    return toFailure(error);
  }
}

/** @throws ChartError */
export function unwrap<T extends object>(result: T | ChartFailure): T {
  if ("failure" in result) throw new ChartError(result.failure, result.isRejected);
  return result;
}

/** A chart in a Helm repository, or below a path of a registry. */
export function locateChart(repository: string, name: string, version: string): RemoteChart {
  const url = repository.replace(/\/$/, "");
  return { url: url.startsWith("oci://") ? `${url}/${name}` : url, name, version: version || "*" };
}
