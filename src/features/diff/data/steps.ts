import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { formatObject, identify, type Owner } from "../owner.ts";
import type { Cause, Deletions } from "./deletions.ts";
import { getProtection, isSkipped, isSuspended } from "./policies.ts";

/** The order of commits that keeps an object. @param advice how its application goes on with it */
export function listSafeSteps(object: Manifest, deletions: Deletions, advice?: string): readonly string[] {
  if (deletions.deleted.get(identify(object))?.causes.some(({ type }) => type === "forced"))
    return [
      `Leave ${formatObject(object)} as it is, and commit a second ${object.kind} with the new settings and another name.`,
      "Stop the application, copy the data, and commit the switch to the new name.",
      `Remove ${formatObject(object)} in a last commit.`,
    ];
  const edits = [...new Set(listEdits(object, deletions, new Set()))];
  return [
    `In a commit without this change, ${edits.join("; and ")}.`,
    "Push that commit, and wait until the objects in the cluster show it.",
    ...(advice === undefined ? [] : [advice]),
    "Push this change. Keep the added annotations and policies on the objects that remain.",
  ];
}

/** Every cause needs its own edit: a protected claim is still deleted with its namespace. */
function listEdits(object: Manifest, deletions: Deletions, seen: Set<string>): readonly string[] {
  const id = identify(object);
  if (seen.has(id)) return [];
  seen.add(id);
  return (deletions.deleted.get(id)?.causes ?? []).flatMap((cause: Cause) => {
    if (cause.type === "contained") return listEdits(cause.parent, deletions, seen);
    if ("parent" in cause)
      return `set \`spec.persistentVolumeClaimRetentionPolicy.${cause.type}: Retain\` on ${formatObject(cause.parent)}`;
    if (!("owner" in cause)) return `turn off the forced replacement of ${formatObject(object)}`;
    const { owner } = cause;
    if (cause.type === "owner-deleted" && owner.generator === undefined) {
      // An owner that only moves need not be deleted at all.
      if (deletions.after.asOwner(owner.manifest)) return listEdits(owner.manifest, deletions, seen);
      if (owner.manifest.kind === "HelmRelease" && isOnlyRenamed(owner, deletions))
        return `set \`spec.suspend: true\` on ${owner.name}, but not on the HelmRelease that replaces it`;
    }
    return describeProtection(object, owner);
  });
}

/** If the new release drops objects, they need an annotation, which a suspended release would not apply. */
function isOnlyRenamed(owner: Owner, deletions: Deletions): boolean {
  const remaining = new Set(deletions.findRenamed(owner)?.objects.map(identify));
  return owner.objects.every((object) => remaining.has(identify(object)));
}

function describeProtection(object: Manifest, owner: Owner): string {
  const [key, value] = getProtection(owner);
  const edit = `add the annotation \`${key}: ${value}\` to ${formatObject(object)}`;
  if (isSkipped(object, owner))
    return `${edit}, also with \`kubectl annotate\`, because Flux does not update this object`;
  const where =
    owner.manifest.kind === "HelmRelease" ? "through the values or `postRenderers` of" : "in the files of";
  return `${edit} ${where} ${owner.name}${isSuspended(owner.manifest) ? ", which you must also resume" : ""}`;
}
