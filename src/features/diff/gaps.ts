import { isDeepStrictEqual } from "node:util";
import { selectMap } from "../../manifests/read/objects/fields.ts";
import { listUnreadable } from "../../manifests/read/repository/build.ts";
import type { SourceFiles } from "../../manifests/read/repository/source-files.ts";
import { isTypo } from "../../spec/nearest.ts";
import { formatObject, identify, indexObjects } from "./owner.ts";
import {
  findChangedOwners,
  indexOwners,
  locateFile,
  type RenderedCluster,
  type RenderedOwner,
  SECRETS_ONLY,
} from "./render/rendered.ts";
import { findHiddenChanges } from "./variables.ts";
import type { Unrendered } from "./documents.ts";

/** Finds the unrendered parts that may hide a change. Their objects are kept, so that they are not reported as deleted. */
export function settleGaps(
  rendered: RenderedCluster,
  files: SourceFiles,
): {
  cluster: RenderedCluster;
  unrendered: readonly Unrendered[];
} {
  const cluster = { ...rendered, after: [...rendered.after, ...keepBrokenRoots(rendered, files)] };
  const changed = findChangedOwners(cluster);
  const [old, next] = [indexOwners(cluster.before), indexOwners(cluster.after)];
  const unrendered: Unrendered[] = [];
  const after = cluster.after.map((owner) => {
    const base = old.get(owner.name);
    const { gaps, notes } = compareOmissions(owner, base, changed.has(owner.name));
    const subject = { object: owner.name, place: owner.manifest.origin };
    // A broken build still yields the objects of its other files, and those are compared.
    const isRepaired =
      base !== undefined &&
      base.problems.length > 0 &&
      base.objects.length > 0 &&
      restoresFiles(base, owner, files);
    const inBase = base === undefined || gaps.length > 0 ? [] : findUnmatched(base, owner);
    unrendered.push(
      ...gaps.map((reason) => ({ ...subject, reason, isAffected: true })),
      ...inBase.map(({ reason, isUnseen = false }) => ({
        ...subject,
        reason: `in the base, ${reason}`,
        isAffected: isUnseen || !isRepaired,
      })),
      ...notes.map((reason) => ({ ...subject, reason, isAffected: false })),
    );
    return addGaps(owner, gaps);
  });
  const before = cluster.before.map((owner) => addGaps(owner, listUnmatched(owner, next.get(owner.name))));
  unrendered.push(...findChangedSets(cluster), ...listUnseenReaders(cluster, changed));
  unrendered.push(...listDoubtfulClaims(before, after));
  return { cluster: { ...cluster, before, after: keepHidden(before, after) }, unrendered };
}

/** Whether the files that broke a build are back. Otherwise the cluster may lose objects that the base does not show. */
function restoresFiles(base: RenderedOwner, owner: RenderedOwner, { show }: SourceFiles): boolean {
  const isNew = (path: string) => !base.files.some((file) => `${file}/`.includes(`/${path}/`));
  return base.problems.every(({ place, missing = place.replace(/:\d+$/, "") }) =>
    owner.files
      .map((file) => show(file).split("/", missing.split("/").length).join("/"))
      .some((path) => path === missing || (isTypo(path, missing) && isNew(path))),
  );
}

/** Flux Operator expands a ResourceSet's templates, and prunes what they no longer yield. */
function findChangedSets({ before, after }: RenderedCluster): readonly Unrendered[] {
  const applied = indexObjects(after);
  return before.flatMap(({ name, objects }) =>
    objects
      .filter(({ kind }) => kind.startsWith("ResourceSet"))
      .flatMap((object) => {
        const next = applied.get(identify(object));
        if (
          next?.owner.name === name &&
          isDeepStrictEqual(selectMap(object.body, "spec"), selectMap(next.object.body, "spec"))
        )
          return [];
        return {
          object: formatObject(object),
          place: object.origin,
          reason: "castle does not evaluate ResourceSets",
          isAffected: true,
        };
      }),
  );
}

/** An unchanged release whose chart failed may need, or restart for, a changed ConfigMap or Secret that its values name. */
function listUnseenReaders(cluster: RenderedCluster, changed: ReadonlySet<string>): readonly Unrendered[] {
  const applied = indexObjects(cluster.after);
  const configs = cluster.before
    .flatMap(({ name, objects }) => (changed.has(name) ? objects : []))
    .filter(({ kind }) => kind === "ConfigMap" || kind === "Secret")
    .filter((one) => !isDeepStrictEqual(one.body, applied.get(identify(one))?.object.body));
  return cluster.after.flatMap(({ name, manifest, release, omissions: [omission] }) => {
    if (changed.has(name) || !release || release.chartName !== undefined || !omission) return [];
    const values = JSON.stringify(selectMap(manifest.body, "spec.values"));
    const named = configs.filter(
      (one) => one.namespace === release.namespace && values.includes(`"${one.name}"`),
    );
    if (named.length === 0) return [];
    const reason = `its values name ${named.map(formatObject).join(", ")}, which this change alters or removes; ${omission.reason}`;
    return { object: name, place: manifest.origin, reason, isAffected: false };
  });
}

/** A root whose file has a syntax error in the new tree, `files`, is not removed. */
function keepBrokenRoots({ before, after }: RenderedCluster, files: SourceFiles): readonly RenderedOwner[] {
  return before.flatMap((owner) => {
    if (owner.parents.length > 0 || after.some(({ name }) => name === owner.name)) return [];
    const file = locateFile(files, owner.manifest.origin);
    const problems = files.isFile(file) ? listUnreadable(files, file) : [];
    const omissions = problems.map(({ place, message }) => ({ reason: `${place} ${message}`, key: place }));
    return problems.length === 0 ? [] : [{ ...owner, key: "", omissions }];
  });
}

function listUnmatched(owner: RenderedOwner, other: RenderedOwner | undefined): readonly string[] {
  return findUnmatched(owner, other).map(({ reason }) => reason);
}

function findUnmatched(owner: RenderedOwner, other: RenderedOwner | undefined): RenderedOwner["omissions"] {
  return owner.omissions
    .filter(({ lacksValues }) => other !== undefined || lacksValues !== true)
    .filter(({ key }) => key !== SECRETS_ONLY && !other?.omissions.some((one) => one.key === key));
}

function addGaps(owner: RenderedOwner, gaps: readonly string[]): RenderedOwner {
  const { isDraft, releases, release, omissions } = owner;
  const omitted = omissions.filter(({ key }) => key !== SECRETS_ONLY);
  if (isDraft && releases.length > 0)
    return { ...owner, omitted, gaps: [...gaps, "its chart is unchanged and was not rendered"] };
  const hasFailed = release !== undefined && release.chartName === undefined;
  return { ...owner, omitted, gaps: hasFailed ? omitted.map(({ reason }) => reason) : gaps };
}

function compareOmissions(owner: RenderedOwner, base: RenderedOwner | undefined, isChanged: boolean) {
  const hidden = base !== undefined && isChanged ? findHiddenChanges(base, owner) : [];
  const gaps = new Set([
    ...listUnmatched(owner, base),
    ...hidden.filter(({ isDecisive }) => isDecisive).map(({ reason }) => reason),
  ]);
  if (base !== undefined && base.destination !== owner.destination)
    gaps.add("its destination changes, and its data does not move to another cluster");
  if (
    base !== undefined &&
    base.revision !== owner.revision &&
    (owner.manifest.kind === "Application" || (base.revision !== "" && owner.revision !== ""))
  )
    gaps.add("its source moves to another branch, tag, or repository, which castle does not fetch");
  const notes = isChanged
    ? [...[...owner.omissions, ...hidden].map(({ reason }) => reason), ...owner.doubts]
    : [];
  return { gaps: [...gaps], notes: notes.filter((reason) => !gaps.has(reason)) };
}

/** Accepting a chart that cannot be rendered must not also accept the removal of a claim beside it. */
function listDoubtfulClaims(
  before: readonly RenderedOwner[],
  after: readonly RenderedOwner[],
): readonly Unrendered[] {
  const [old, applied] = [indexOwners(before), indexObjects(after)];
  return after
    .filter(({ gaps, problems, objects }) => gaps.length > 0 && problems.length === 0 && objects.length > 0)
    .flatMap(({ name }) =>
      (old.get(name)?.objects ?? [])
        .filter((one) => /^(?:PersistentVolume|Namespace$)/.test(one.kind) && !applied.has(identify(one)))
        .map((one) => ({
          object: formatObject(one),
          place: one.origin,
          isAffected: true,
          reason: `${name} no longer applies it, unless it is in the part that was not rendered`,
        })),
    );
}

/** Returns the new owners. One that could not be rendered completely gets its former objects and child owners back. */
function keepHidden(
  before: readonly RenderedOwner[],
  after: readonly RenderedOwner[],
): readonly RenderedOwner[] {
  const [old, next, applied] = [indexOwners(before), indexOwners(after), indexObjects(after)];
  const kept = after.map((owner) => {
    const missing = owner.gaps.length === 0 ? [] : (old.get(owner.name)?.objects ?? []);
    return { ...owner, objects: [...owner.objects, ...missing.filter((one) => !applied.has(identify(one)))] };
  });
  const hidden = before.filter(({ name, parents, generator }) => {
    if (next.has(name)) return false;
    const nearest = [...parents, ...(generator ? [formatObject(generator)] : [])].findLast((one) =>
      next.has(one),
    );
    return (next.get(nearest ?? "")?.gaps.length ?? 0) > 0;
  });
  return [...kept, ...hidden];
}
