import { join } from "node:path";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import type { BuildProblem } from "../../../manifests/read/repository/build.ts";
import type { BuiltObject } from "../../../manifests/read/repository/objects.ts";
import type { SourceFiles } from "../../../manifests/read/repository/source-files.ts";
import type { Owner } from "../owner.ts";
import type { VariableSources } from "./variable-sources.ts";

/** A part of an owner that castle cannot render. */
export interface Omission {
  readonly reason: string;
  readonly namespace?: string | undefined;
  /** The objects were rendered without some values. */
  readonly lacksValues?: true;
  /** It is left out even if the build has no problem, as a remote base is. */
  readonly isUnseen?: boolean;
  /** What its objects depend on. If both trees have the same key, they have the same objects. */
  readonly key: string;
}

/** The key of an omission that only yields Secrets or ConfigMaps, and so hides no data. */
export const SECRETS_ONLY = "secrets";

/** What a folder or a chart renders to. */
export interface Output {
  readonly built: readonly BuiltObject[];
  readonly omissions: readonly Omission[];
  /** Errors that the cluster reports too. */
  readonly problems: readonly BuildProblem[];
  /** Why the cluster may get slightly different objects. */
  readonly doubts: readonly string[];
  /** Its charts were left out, or its build was approximated, because nothing has needed more. */
  readonly isDraft: boolean;
  readonly chartName?: string;
  /** Helm's hooks, which are neither updated nor pruned. */
  readonly hooks?: readonly Manifest[];
}

export const EMPTY_OUTPUT: Output = { built: [], omissions: [], problems: [], doubts: [], isDraft: false };

export interface RenderedOwner extends Owner, Output {
  /** A digest of its inputs. */
  readonly key: string;
  /** The owners that lead to it, from the root. */
  readonly parents: readonly string[];
  /** The cluster that receives its objects; empty for the one that it is in. */
  readonly destination: string;
  /** The URL and the branch or tag that it reads this repository from. */
  readonly revision: string;
  readonly files: readonly string[];
  readonly releases: readonly NonNullable<Owner["release"]>[];
  readonly variables: VariableSources | undefined;
  /** The same owner, for a release that already exists. */
  readonly renderUpgrade: () => Promise<RenderedOwner>;
}

/** One cluster in both trees. */
export interface RenderedCluster {
  readonly name: string;
  readonly before: readonly RenderedOwner[];
  readonly after: readonly RenderedOwner[];
}

export function indexOwners<T extends Owner>(owners: readonly T[]): ReadonlyMap<string, T> {
  return new Map(owners.map((owner) => [owner.name, owner]));
}

/** Names of the owners that are added, removed, moved, or have other inputs. */
export function findChangedOwners({ before, after }: RenderedCluster): ReadonlySet<string> {
  const [old, next] = [indexOwners(before), indexOwners(after)];
  return new Set(
    [...old.keys(), ...next.keys()].filter((name) => old.get(name)?.key !== next.get(name)?.key),
  );
}

/** @param place FILE:LINE */
export function locateFile({ root }: SourceFiles, place: string): string {
  return join(root, place.replace(/:\d+$/, ""));
}
