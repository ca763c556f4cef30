import { listStrings, selectMap } from "../../manifests/read/objects/fields.ts";
import {
  listVariables,
  replaceVariables,
  type Variables,
} from "../../manifests/read/repository/substitute.ts";
import { ESCAPE_FIX, LITERAL_FIELD } from "../../cluster/examination/rules/flux-variable.ts";
import { formatObject, identify, indexObjects } from "./owner.ts";
import { indexOwners, type RenderedCluster, type RenderedOwner } from "./render/rendered.ts";
import type { Problem } from "./documents.ts";

/** Fields that decide which object or which data is meant. */
const DECISIVE_FIELD =
  /^metadata\.name(?:space)?$|(?:claim|claimName|storageClass(?:Name)?|volumeName|releaseName|targetNamespace|subPath)$/i;

const SIZE = /^\d+[KMGT]i$/;

function listUses({ objects }: Pick<RenderedOwner, "objects">) {
  return objects.flatMap((object) => {
    const marks = { ...object.labels, ...selectMap(object.body, "metadata.annotations") };
    const isOff = marks["kustomize.toolkit.fluxcd.io/substitute"] === "disabled";
    return listStrings(object.template ?? object.body).flatMap(({ path, text }) =>
      listVariables(text).map((use) => ({
        ...use,
        path,
        object,
        isOff,
        field: `${identify(object)} ${path}`,
      })),
    );
  });
}

/** Whether the new tree adds a source whose keys are unknown. */
function hasNewSource(before: RenderedOwner, after: RenderedOwner): boolean {
  return (after.variables?.sources ?? []).some(
    ({ name, state }) =>
      (state === "opaque" || (state === "absent" && name.startsWith("Secret "))) &&
      !before.variables?.sources.some(
        (old) => old.name === name && (old.state === state || state === "absent"),
      ),
  );
}

/** Variables that a Kustomization still uses, and no longer gets. */
export function findLostVariables(
  { before, after }: RenderedCluster,
  changed: ReadonlySet<string>,
): readonly Problem[] {
  const [old, applied] = [indexOwners(before), indexObjects(before)];
  return after
    .filter(({ name }) => changed.has(name))
    .flatMap((owner) => {
      const predecessors = new Set([
        old.get(owner.name),
        ...owner.objects.map((one) => applied.get(identify(one))?.owner),
      ]);
      return [...predecessors].flatMap((base) =>
        base !== undefined && changed.has(base.name) ? compareSources(base, owner) : [],
      );
    });
}

const isActive = ({ variables }: RenderedOwner) =>
  Boolean(variables?.sources.length || variables?.values.size);

/** Text such as a script's `${HOME}`, which the base applies as it is, and which Flux now takes for a variable. */
export function findNewSubstitutions({ before, after }: RenderedCluster): readonly Problem[] {
  const old = indexObjects(before);
  return [...indexObjects(after)].flatMap(([id, { object, owner }]): Problem | [] => {
    const base = old.get(id);
    if (!base || !object.template || !isActive(owner) || (base.object.template && isActive(base.owner)))
      return [];
    const literal = new Set(listUses({ objects: [base.object] }).map(({ name }) => name));
    const uses = listUses({ objects: [object] }).filter(
      ({ name, path }) =>
        literal.has(name) && !owner.variables?.values.has(name) && !LITERAL_FIELD.test(path),
    );
    // In a Secret, what looks like a variable may be part of a password.
    const names = new Set(uses.map(({ name, path }) => (object.kind === "Secret" ? path : name)));
    if (names.size === 0) return [];
    return {
      rule: "lost-variable",
      object: formatObject(object),
      place: object.origin,
      message: `${owner.name} now substitutes \${...} that the base applies as text, and the repository has no value for ${[...names].join(", ")}`,
      fix: ESCAPE_FIX,
    };
  });
}

function compareSources(before: RenderedOwner, after: RenderedOwner): readonly Problem[] {
  const [old, next] = [before.variables, after.variables];
  if (old === undefined || next === undefined) return [];
  const subject = { rule: "lost-variable", object: after.name, place: after.manifest.origin } as const;
  const gone = old.sources.filter(
    ({ name, state }) =>
      !next.sources.some((one) => one.name === name && (one.state !== "absent" || state === "absent")),
  );
  const required = gone.filter(({ name }) =>
    next.sources.some((one) => one.name === name && !one.isOptional),
  );
  const problems = required.map(
    ({ name }): Problem => ({
      ...subject,
      message: `its variables come from ${name}, which the repository no longer applies in ${after.manifest.namespace}, so Flux stops applying it`,
      fix: `keep ${name}, or update postBuild.substituteFrom`,
    }),
  );
  if (hasNewSource(before, after)) return problems;
  const keepsUnknown = next.sources.some(
    ({ name, state }) => state !== "known" && !gone.some((one) => one.name === name),
  );
  const unknown = keepsUnknown ? undefined : gone.find(({ state }) => state !== "known")?.name;
  const values = new Map([...next.values].map(([name, { value }]) => [name, value]));
  const lost = pairUses(before, after).flatMap(
    ({ name, use: { name: current, fallback, object, isOff } }): [string, Problem][] => {
      const was = old.values.get(name);
      // In a Secret, what looks like a variable may be part of a password.
      const source =
        was?.source ?? (fallback === undefined && object.kind !== "Secret" ? unknown : undefined);
      const isSet = hasValue(values, { name: current, fallback }, was?.value);
      if (source === undefined || (isSet && !isOff) || (current !== name && keepsUnknown)) return [];
      // A return to a default size is intended, and the rules for claims check it.
      if (source === "postBuild.substitute" && current === name && !isOff && SIZE.test(fallback ?? ""))
        return [];
      const result =
        fallback === undefined || isOff ? "has no value for it" : "falls back to a default that differs";
      return [
        [
          name,
          {
            ...subject,
            place: object.origin,
            message: `the variable ${name} no longer comes from ${source}, so ${formatObject(object)} ${result}`,
            fix: `provide ${current} in postBuild, or change the places that use it in the same commit`,
          },
        ],
      ];
    },
  );
  return [...problems, ...new Map(lost).values()];
}

/** A default counts if it equals the former value. */
function hasValue(
  values: Variables,
  { name, fallback }: { name: string; fallback: string | undefined },
  former = "",
): boolean {
  if (fallback === undefined) return values.has(name);
  return Boolean(values.get(name)) || former === "" || replaceVariables(fallback, values) === former;
}

/** Each use in the new tree, with the name that the variable had there in the base. */
function pairUses(before: RenderedOwner, after: RenderedOwner) {
  const [old, next] = [listUses(before).filter(({ isOff }) => !isOff), listUses(after)];
  const names = new Set(before.name === after.name ? old.map(({ name }) => name) : []);
  const remaining = new Set(next.map(({ field, name }) => `${field} ${name}`));
  return next.flatMap((use) => {
    if (names.has(use.name) && !use.isOff) return [{ name: use.name, use }];
    const former = old.filter(({ field }) => field === use.field);
    const match =
      former.find(({ name }) => name === use.name) ??
      former.find(({ field, name }) => !remaining.has(`${field} ${name}`));
    return match === undefined ? [] : [{ name: match.name, use }];
  });
}

/** Variables that may have another value, which only the cluster can read. */
export function findHiddenChanges(
  before: RenderedOwner,
  after: RenderedOwner,
): readonly { reason: string; isDecisive: boolean }[] {
  if (after.variables === undefined) return [];
  return listUses(after).flatMap(({ name, path }) => {
    const [old, next] = [before.variables?.values.get(name), after.variables?.values.get(name)];
    if (old === undefined || old.value === next?.value) return [];
    if (next === undefined ? !hasNewSource(before, after) : !old.isSecret && !next.isSecret) return [];
    return {
      reason: `the variable ${name} may change, and its value is secret`,
      isDecisive:
        DECISIVE_FIELD.test(path) ||
        (next === undefined && after.variables?.sources.some(({ state }) => state === "absent") === true),
    };
  });
}
