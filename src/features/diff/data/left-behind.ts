import { posix } from "node:path";
import { selectString, selectStrings, selectValues } from "../../../manifests/read/objects/fields.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { formatObject, identify } from "../owner.ts";
import { listMounts, type Mount, readLastingPod } from "./mounts.ts";
import { findDisposal } from "./operators.ts";
import { type Location, locateClaim, locateSource } from "./storage.ts";
import type { Tree, Trees } from "./tree.ts";
import { asMapping } from "../../../spec/config-tree.ts";
import { findDatabaseFolder, UNKNOWN_MAJOR } from "../../../manifests/read/objects/database-engines.ts";

/** Data that its application no longer uses. */
export interface Abandoned {
  /** The claim, or the workload if the files are in none. */
  readonly object: Manifest;
  readonly reason: string;
  /** How to go on with the same data. */
  readonly advice: string;
}

const SYSTEM_PATH =
  /^\/($|(dev|proc|sys|run|etc|lib|usr|boot|tmp|opt\/cni|var\/(run|log|lib\/(kubelet|containerd|docker|cni)))(\/|$))/;
const SCRATCH_PATH = /\/\.?(cache|te?mp|logs?|transcodes?)$|^\/var\/(cache|log)\//i;

/** By `identify`. */
export function findAbandoned(trees: Trees): ReadonlyMap<string, Abandoned> {
  const found = trees.before.mounts.filter(holdsData).flatMap((mount) => {
    const successors = listSuccessors(mount.workload, trees);
    const results = successors.map(
      (successor) => compareMount(mount, successor, trees) ?? compareDatabase(mount, successor, trees),
    );
    return results.includes(undefined) ? [] : (results[0] ?? []);
  });
  return new Map([...found, ...listDroppedStorage(trees)].map((one) => [identify(one.object), one]));
}

function gainsGaps(old: Manifest, next: Manifest, { before, after }: Trees): boolean {
  return (after.findApplier(next)?.gaps.length ?? 0) > (before.findApplier(old)?.gaps.length ?? 0);
}

function listDroppedStorage(trees: Trees): readonly Abandoned[] {
  return [...trees.before.objects.values()]
    .filter((object) => findDisposal(object))
    .flatMap((object) => {
      const next = trees.after.find(object);
      if (next === undefined || findDisposal(next) || gainsGaps(object, next, trees)) return [];
      const name = formatObject(object);
      return {
        object,
        reason: `${name} no longer asks its operator for a volume.`,
        advice: `Edit this change so that ${name} keeps its storage settings.`,
      };
    });
}

function holdsData({ workload, path, volume, claim, isReadOnly }: Mount): boolean {
  if (path === "" || SCRATCH_PATH.test(path)) return false;
  if (claim) return true;
  const folder = selectString(volume, "hostPath.path");
  if (folder === undefined) return locateSource(volume) !== undefined;
  const type = selectString(volume, "hostPath.type") ?? "Directory";
  return (
    !isReadOnly && workload.kind !== "DaemonSet" && type.startsWith("Directory") && !SYSTEM_PATH.test(folder)
  );
}

function listImageNames(workload: Manifest): readonly string[] {
  return selectStrings(readLastingPod(workload), "containers.image").map((image) =>
    image.replace(/^.*\//, "").replace(/[:@].*/, ""),
  );
}

/** The same workload, or new ones that may be the same application under another name, kind, or namespace. */
function listSuccessors(workload: Manifest, { before, after }: Trees): readonly Manifest[] {
  const owner = before.findApplier(workload);
  const isComparable = (next: Manifest) => !gainsGaps(workload, next, { before, after });
  const same = after.find(workload);
  if (same) return [same].filter(isComparable);
  const isAlone = owner?.objects.filter((one) => readLastingPod(one) !== undefined).length === 1;
  const [image = ""] = listImageNames(workload);
  return [...after.objects.values()].filter((next) => {
    if (readLastingPod(next) === undefined || before.find(next) || !isComparable(next)) return false;
    if ((next.kind === "CronJob") !== (workload.kind === "CronJob")) return false;
    const likenesses = [
      next.name === workload.name,
      listImageNames(next).includes(image),
      next.namespace === workload.namespace ||
        (isAlone && after.findApplier(next)?.manifest.name === owner.manifest.name),
    ];
    return likenesses.filter(Boolean).length >= 2;
  });
}

/** Where the files are that a container sees at a path. */
function locate(mount: Mount, tree: Tree, path = mount.path): Location | undefined {
  const root = mount.claim ? locateClaim(mount.claim, tree) : locateSource(mount.volume);
  return (
    root && {
      ...root,
      path: posix.resolve("/", root.path, mount.subPath, `./${path.slice(mount.path.length)}`),
    }
  );
}

function contains(folder: string, path: string): boolean {
  return folder === "/" || `${path}/`.startsWith(`${folder}/`);
}

function findMount(workload: Manifest, folder: string): Mount | undefined {
  return listMounts(workload)
    .filter(({ path }) => path !== "" && contains(path, folder))
    .toSorted((a, b) => b.path.length - a.path.length)[0];
}

/** A database that keeps its volume still starts empty if it looks for its files in another folder of it. */
function compareDatabase(old: Mount, workload: Manifest, { before }: Trees): Abandoned | undefined {
  const from = listDatabaseFolders(old.workload).find(
    ({ path }) => findMount(old.workload, path)?.path === old.path,
  );
  const candidates = listDatabaseFolders(workload).filter(({ server }) => server === from?.server);
  const [to] = candidates;
  if (from === undefined || to === undefined) return undefined;
  const findsFiles = candidates.some(({ path }) => {
    const mount = findMount(workload, path);
    return (
      mount &&
      ((mount.path === old.path && path === from.path) ||
        locate({ ...old, path: mount.path, subPath: mount.subPath }, before, path)?.path ===
          locate(old, before, from.path)?.path)
    );
  });
  if (findsFiles) return undefined;
  return {
    object: old.claim ? (before.find(old.claim) ?? old.claim) : workload,
    reason: `The database in ${formatObject(workload)} starts empty: ${to.path} does not lead to the folder of ${describeVolume(old)} that has its files.`,
    advice: `Keep the volume at ${old.path} and the data directory at ${from.path}, or stop the database and move its files first.`,
  };
}

function compareMount(old: Mount, workload: Manifest, { before, after }: Trees): Abandoned | undefined {
  const mounts = listMounts(workload).filter(({ path }) => path !== "");
  const isSameClaim = ({ claim }: Mount) => claim && old.claim && identify(claim) === identify(old.claim);
  if (mounts.some((mount) => isSameClaim(mount) && mount.subPath === old.subPath)) return undefined;
  const data = locate(old, before);
  if (data === undefined) return undefined;
  const locateNew = (mount: Mount, path?: string) => locate(mount, isSameClaim(mount) ? before : after, path);
  const isData = (location?: Location) => location?.device === data.device && location.path === data.path;
  if (mounts.some((mount) => isData(locateNew(mount)))) return undefined;
  const replacement = findMount(workload, old.path);
  if (replacement) {
    const location = locateNew(replacement, old.path);
    // A share's path follows changes on its server, which the repository does not show.
    const isOtherShare =
      data.device === "share" && location?.device === "share" && replacement.subPath === old.subPath;
    if (isData(location) || isOtherShare) return undefined;
  } else {
    const isInReach = mounts
      .map((mount) => locateNew(mount))
      .some(
        (one) =>
          one?.device === data.device && (contains(one.path, data.path) || contains(data.path, one.path)),
      );
    const isStillUsed = after.mounts.some(
      (mount) => isSameClaim(mount) && mount.path !== "" && mount.workload.kind !== "CronJob",
    );
    if (old.isReadOnly || data.device === "share" || isInReach || isStillUsed) return undefined;
  }
  return describeLoss(old, workload, replacement, before);
}

function describeLoss(
  old: Mount,
  workload: Manifest,
  replacement: Mount | undefined,
  before: Tree,
): Abandoned {
  const name = formatObject(workload);
  const subject =
    identify(workload) === identify(old.workload)
      ? name
      : `${name}, which replaces ${formatObject(old.workload)},`;
  return {
    object: old.claim ? (before.find(old.claim) ?? old.claim) : workload,
    reason: replacement
      ? `${subject} gets ${describeVolume(replacement)} at ${old.path} in place of ${describeVolume(old)}.`
      : `${subject} no longer mounts ${describeVolume(old)} at ${old.path}.`,
    advice:
      old.claim && workload.namespace !== old.claim.namespace
        ? `A claim cannot move to another namespace: commit ${name} with no replicas, copy the files to its volume, and then start it.`
        : `Edit this change so that ${name} still mounts ${describeVolume(old)}. To move the data instead, stop the application, and copy the files before it starts on the new volume.`,
  };
}

function describeVolume({ claim, volume, subPath }: Mount): string {
  const type = Object.keys(asMapping(volume)).find((key) => key !== "name") ?? "emptyDir";
  const source = claim
    ? `the claim ${claim.namespace}/${claim.name}`
    : `the ${type} volume ${locateSource(volume)?.path ?? selectString(volume, "name")}`;
  return subPath === "" ? source : `the subPath ${subPath} of ${source}`;
}

/** For an object without a known user: a new object that its owner applies in its place. */
export function findReplacement(object: Manifest, { before, after }: Trees): Abandoned | undefined {
  const owner = before.findApplier(object);
  if (owner === undefined || after.find(object) || before.listUsers(object).length > 0) return undefined;
  const next = after
    .asOwner(owner.manifest)
    ?.objects.find(
      (one) =>
        one.kind === object.kind &&
        !before.find(one) &&
        (one.namespace === object.namespace || one.name === object.name),
    );
  if (next === undefined || locateClaim(next, after).device === locateClaim(object, before).device)
    return undefined;
  return {
    object,
    reason: `${formatObject(next)} takes its place.`,
    advice: `Keep the old name, or add ${formatObject(next)} in a commit of its own and copy the data to it.`,
  };
}

/** Where a workload's databases keep their files. `server` is the engine with its major version. */
function listDatabaseFolders(workload: Manifest): readonly { server: string; path: string }[] {
  return selectValues(readLastingPod(workload), "containers").flatMap((container) => {
    const found = findDatabaseFolder(container);
    if (found === undefined || found.path.includes(UNKNOWN_MAJOR)) return [];
    return { server: `${found.engine.name} ${found.major}`, path: found.path };
  });
}
