import { isDeepStrictEqual } from "node:util";
import type { Manifest } from "../../manifests/read/objects/manifest.ts";
import { type ClusterChange, formatObject, identify, indexObjects, type Owner } from "./owner.ts";
import { indexOwners } from "./render/rendered.ts";
import { ASSUMED_ROOT } from "./render/tasks.ts";
import type { ObjectChange } from "./report.ts";
import { asMapping, isMapping } from "../../spec/config-tree.ts";

const MAX_FIELDS = 20;

/** The objects that differ. */
export function compareObjects({ before, after }: ClusterChange): readonly ObjectChange[] {
  const [old, next] = [indexWithRoots(before), indexWithRoots(after)];
  const [oldOwners, nextOwners] = [indexOwners(before), indexOwners(after)];
  const present = [...next].flatMap(([id, found]): readonly ObjectChange[] => {
    const base = old.get(id);
    if (base === undefined)
      return (oldOwners.get(found.owner.name)?.gaps.length ?? 0) > 0 ? [] : [describe(found, "added")];
    const fields = listDifferences(normalize(base.object), normalize(found.object), "").slice(0, MAX_FIELDS);
    const isMoved =
      base.owner.name !== found.owner.name &&
      !nextOwners.get(base.owner.name)?.objects.some((one) => identify(one) === id);
    return isMoved || fields.length > 0 ? [describe(found, isMoved ? "moved" : "changed", fields)] : [];
  });
  const removed = [...old].flatMap(([id, found]) => (next.has(id) ? [] : [describe(found, "removed")]));
  return [...removed, ...present];
}

/** A root that was applied by hand is in no owner's objects. */
function indexWithRoots(owners: readonly Owner[]) {
  const roots = owners
    .filter(({ manifest }) => manifest.name !== ASSUMED_ROOT)
    .map((owner) => ({ ...owner, objects: [owner.manifest] }));
  return indexObjects([...roots, ...owners]);
}

function describe(
  { object, owner }: { object: Manifest; owner: Owner },
  change: ObjectChange["change"],
  fields: readonly string[] = [],
): ObjectChange {
  return { object: formatObject(object), place: object.origin, change, owner: owner.name, fields };
}

function normalize({ body, namespace }: Manifest): unknown {
  const { sops: _sops, metadata, ...rest } = asMapping(body);
  return { ...rest, metadata: { ...asMapping(metadata), namespace } };
}

function listDifferences(before: unknown, after: unknown, path: string): readonly string[] {
  if (isDeepStrictEqual(before ?? null, after ?? null)) return [];
  if (Array.isArray(before) && Array.isArray(after) && before.length === after.length)
    return before.flatMap((item, index) => listDifferences(item, after[index], `${path}[${index}]`));
  if (!isMapping(before) || !isMapping(after)) return [path];
  return Object.keys({ ...before, ...after }).flatMap((key) =>
    listDifferences(before[key], after[key], path === "" ? key : `${path}.${key}`),
  );
}
