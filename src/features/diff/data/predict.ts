import { isDeepStrictEqual } from "node:util";
import { selectMap, selectString } from "../../../manifests/read/objects/fields.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { STORAGE_CLASS } from "../../../manifests/platform/storage/layout.ts";
import { type ClusterChange, formatObject, identify, type Owner } from "../owner.ts";
import { type Cause, Deletions } from "./deletions.ts";
import { type Abandoned, findAbandoned, findReplacement } from "./left-behind.ts";
import { CLAIM } from "./mounts.ts";
import { definesVolumes, findDisposal } from "./operators.ts";
import { explainProtection, isSkipped, readSpec } from "./policies.ts";
import { listSafeSteps } from "./steps.ts";
import {
  findClassName,
  findRetainer,
  findVolume,
  locateClaim,
  locateSource,
  retainsFiles,
  VOLUME,
} from "./storage.ts";
import type { Tree, Trees } from "./tree.ts";
import type { DataChange, Unrendered } from "../documents.ts";

type Outcome = Pick<DataChange, "fate" | "reason" | "steps">;

const FATES: readonly DataChange["fate"][] = ["deleted", "recreated", "left-behind", "kept"];
const MAX_NAMES = 10;

/** What a change does to the objects that hold data, with the worst first. */
export function predictData(change: ClusterChange): readonly DataChange[] {
  const deletions = new Deletions(change);
  const abandoned = findAbandoned(deletions);
  const candidates = new Map<string, { object: Manifest }>([
    ...abandoned,
    ...deletions.spared,
    ...deletions.deleted,
  ]);
  return [...candidates]
    .flatMap(([id, { object }]) => {
      const outcome = isContainer(object)
        ? assessContainer(object, deletions)
        : assess(object, deletions, abandoned.get(id));
      if (outcome === undefined) return [];
      return {
        object: formatObject(object),
        place: object.origin,
        ...outcome,
        claims: listClaims(object, deletions.before),
      };
    })
    .toSorted((a, b) => FATES.indexOf(a.fate) - FATES.indexOf(b.fate) || a.object.localeCompare(b.object));
}

/**
 * Deletions whose extent the repository does not show. Any Namespace or definition may have objects that were created
 * by hand; that alone does not count as affected, or no application could be removed without an alarm.
 */
export function listUnknownData(change: ClusterChange): readonly Unrendered[] {
  const deletions = new Deletions(change);
  const containers = [...deletions.deleted.values()].filter(({ object }) => isContainer(object));
  const owners = change.before.flatMap((owner) => {
    const omitted = (owner.omitted ?? []).map(({ reason }) => reason);
    const [gap] = [...owner.gaps, ...omitted, ...(deletions.after.asOwner(owner.manifest)?.gaps ?? [])];
    if (gap === undefined) return [];
    const namespace = containers.find(
      ({ object }) => object.kind === "Namespace" && usesNamespace(owner, object.name),
    );
    const cause =
      deletions.emptied.get(owner) ?? (namespace && `${formatObject(namespace.object)} is deleted.`);
    if (cause === undefined) return [];
    const reason = `${cause} castle cannot list all the data that this deletes: ${gap}`;
    return { object: owner.name, place: owner.manifest.origin, reason, isAffected: true };
  });
  const unlisted = containers.map(({ object }) => {
    const query = object.kind === "Namespace" ? `pvc,secrets -n ${object.name}` : `${object.name} -A`;
    const reason = `Its deletion includes objects that are not in the repository. Check with \`kubectl get ${query}\`.`;
    return { object: formatObject(object), place: object.origin, reason, isAffected: false };
  });
  return [...owners, ...unlisted];
}

function usesNamespace(owner: Owner, name: string): boolean {
  const target =
    owner.release?.namespace ??
    readSpec(owner, "targetNamespace") ??
    readSpec(owner, "destination.namespace");
  return (
    target === name ||
    [...owner.objects, ...(owner.omitted ?? [])].some(({ namespace }) => namespace === name)
  );
}

function isContainer({ kind }: Manifest): boolean {
  return kind === "Namespace" || kind === "CustomResourceDefinition";
}

function holdsData(object: Manifest): boolean {
  return object.kind === CLAIM || object.kind === VOLUME || findDisposal(object) !== undefined;
}

/** A Namespace or a definition is a loss if it takes objects with it that are meant to stay. */
function assessContainer(object: Manifest, deletions: Deletions): Outcome | undefined {
  const { before, after, deleted } = deletions;
  const cause = deleted.get(identify(object))?.causes[0];
  const returns = after.find(object) !== undefined;
  const spared = deletions.spared.get(identify(object))?.reason;
  if (
    cause === undefined &&
    !returns &&
    spared?.includes("manual sync") &&
    before.listContents(object).some(holdsData)
  )
    return { fate: "kept", reason: `It stays in the cluster with its data: ${spared}.`, steps: [] };
  if (cause === undefined || (returns && object.kind === "Namespace")) return undefined;
  const names = before
    .listContents(object)
    .filter((one) => after.find(one))
    .map(formatObject);
  if (definesVolumes(object)) names.unshift("the storage driver's records of all its volumes");
  if (names.length === 0) return undefined;
  const rest = names.length > MAX_NAMES ? `, and ${names.length - MAX_NAMES} more` : "";
  return {
    fate: returns ? "recreated" : "deleted",
    reason: `${cause.reason} With ${formatObject(object)}, Kubernetes deletes ${names.slice(0, MAX_NAMES).join(", ")}${rest}.`,
    steps: listSafeSteps(object, deletions),
  };
}

function assess(
  object: Manifest,
  deletions: Deletions,
  unmounted: Abandoned | undefined,
): Outcome | undefined {
  if (!holdsData(object)) return unmounted && leaveBehind(unmounted);
  const { after } = deletions;
  const abandoned = unmounted ?? (object.kind === VOLUME ? undefined : findReplacement(object, deletions));
  const cause = deletions.deleted.get(identify(object))?.causes[0];
  if (cause === undefined) {
    if (abandoned) return leaveBehind(abandoned);
    const reason = `It stays in the cluster: ${deletions.spared.get(identify(object))?.reason}.`;
    return after.find(object) ? undefined : { fate: "kept", reason, steps: [] };
  }
  const next =
    cause.type === "whenScaled" || losesContainer(object, deletions) ? undefined : after.find(object);
  const storage = assessStorage(object, next, deletions);
  const user = next ? undefined : after.listUsers(object)[0];
  const reason = [
    cause.reason,
    explainFailedProtection(object, cause, after),
    storage.note,
    abandoned?.reason,
    user && `${formatObject(user)} still needs it.`,
  ]
    .filter(Boolean)
    .join(" ");
  const steps = listSafeSteps(object, deletions, abandoned?.advice);
  if (!storage.isSafe || user) return { fate: next ? "recreated" : "deleted", reason, steps };
  return abandoned ? { fate: "left-behind", reason, steps } : { fate: "kept", reason, steps: [] };
}

function leaveBehind({ reason, advice }: Abandoned): Outcome {
  return { fate: "left-behind", reason, steps: [advice] };
}

/** Without its Namespace or definition, the object cannot be created again. */
function losesContainer(object: Manifest, { deleted, after }: Deletions): boolean {
  const causes = deleted.get(identify(object))?.causes ?? [];
  return causes.some((cause) => cause.type === "contained" && !after.find(cause.parent));
}

function explainFailedProtection(object: Manifest, cause: Cause, after: Tree): string | undefined {
  if (!("owner" in cause)) return undefined;
  if (isSkipped(object, cause.owner)) return "`ssa` and `reconcile` in Git stop updates, but not pruning.";
  const next = after.find(object);
  const isLate =
    next &&
    explainProtection(next, cause.owner, "Delete") &&
    !explainProtection(object, cause.owner, "Delete");
  return isLate ? "The protection that this change adds comes too late." : undefined;
}

interface Storage {
  /** The files outlive the object, and its next version finds them. */
  readonly isSafe: boolean;
  readonly note?: string | undefined;
}

function assessStorage(object: Manifest, next: Manifest | undefined, deletions: Deletions): Storage {
  const { before, after, deleted } = deletions;
  const retainer = findRetainer(object, before);
  if (object.kind === CLAIM) return assessClaim(object, next, deletions);
  if (object.kind === VOLUME) return assessVolume(object, next, after);
  const className = selectString(object.body, "spec.bucketClassName");
  const policy = selectString(
    before.list("BucketClass").find(({ name }) => name === className)?.body,
    "deletionPolicy",
  );
  const disposal = policy === "Retain" ? "retains" : findDisposal(object);
  if (disposal === "retains")
    return deleted.has(
      identify({ ...object, apiVersion: "v1", kind: "Namespace", namespace: "", name: object.namespace }),
    )
      ? { isSafe: false, note: "Its data is deleted with the namespace." }
      : { isSafe: true, note: "Its operator keeps the data." };
  // CloudNativePG starts an empty database even in a folder that has the old one.
  if (retainer)
    return {
      isSafe: false,
      note: `${retainer} keeps the files, but a new ${object.kind} does not use them.`,
    };
  return {
    isSafe: false,
    note: `Its operator ${disposal === "deletes" ? "deletes" : "may delete"} the data with it.`,
  };
}

function assessVolume(volume: Manifest, next: Manifest | undefined, after: Tree): Storage {
  if (!retainsFiles(volume)) return { isSafe: false, note: "Its files are deleted with it." };
  const claim = after.list(CLAIM).find(({ body }) => selectString(body, "spec.volumeName") === volume.name);
  if (claim && !next)
    return { isSafe: false, note: `Its files remain, but ${formatObject(claim)} still needs it.` };
  const [from, to] = [volume, next ?? volume].map(({ body }) => locateSource(selectMap(body, "spec")));
  const isSafe = isDeepStrictEqual(from, to);
  return { isSafe, note: `Its files remain${isSafe ? "" : ", but the new volume refers to others"}.` };
}

function assessClaim(claim: Manifest, next: Manifest | undefined, { before, after }: Trees): Storage {
  const retainer = findRetainer(claim, before);
  const volume = findVolume(claim, before);
  const hasSource = ["dataSource", "dataSourceRef"].some((key) =>
    selectString(next?.body, `spec.${key}.name`),
  );
  const start = hasSource
    ? "The new claim gets only what its data source has."
    : "The new claim starts empty.";
  if (retainer === undefined || (volume && !retainsFiles(after.find(volume) ?? volume)))
    return { isSafe: false, note: next && start };
  const kept = `${retainer} keeps the files.`;
  if (next === undefined) return { isSafe: true, note: kept };
  if (volume && isDeepStrictEqual(locateClaim(claim, before), locateClaim(next, after)))
    return {
      isSafe: true,
      note: `${kept} If the new claim stays Pending, remove \`spec.claimRef.uid\` from the volume.`,
    };
  if (findClassName(claim, before) === STORAGE_CLASS && findClassName(next, after) === STORAGE_CLASS)
    return { isSafe: true, note: `${kept} Once its pods have restarted, the new claim gets them back.` };
  return {
    isSafe: false,
    note: `${kept} ${findVolume(next, after) ? "The new claim gets other files." : start}`,
  };
}

function listClaims(object: Manifest, tree: Tree): DataChange["claims"] {
  const { kind, namespace, name } = object;
  if (kind === CLAIM) return [{ namespace, name }];
  if (kind === "Namespace") return [{ namespace: name }];
  if (kind === VOLUME)
    return tree
      .list(CLAIM)
      .filter((claim) => findVolume(claim, tree)?.name === name)
      .flatMap((claim) => listClaims(claim, tree));
  if (findDisposal(object) === undefined || namespace === "") return [];
  // Other operators name their claims in their own ways.
  const isPostgres =
    kind === "PostgresCluster" || (kind === "Cluster" && object.apiVersion.includes("cnpg.io"));
  return [isPostgres ? { namespace, name: `${name}-*` } : { namespace }];
}
