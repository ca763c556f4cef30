import type { Castle, UserPatch } from "./castle.ts";
import { formatPath, type Path, withoutCredentials } from "./problem.ts";
import { findStrayCharacter } from "./stray-characters.ts";
import { isInScript, removePlaceholders } from "./values.ts";
import type { SpecWarning } from "./warnings.ts";
import { findPlaceholder, PLACEHOLDER_HINT } from "./yaml-documents.ts";
import { listLeaves } from "./config-tree.ts";

/** The single values of all patches that are not encrypted. */
function listValues({ talos, nodes }: Castle) {
  return [...new Set([talos, ...nodes].flatMap(({ patches }) => patches))]
    .filter(({ encrypted }) => !encrypted)
    .flatMap(({ content, origin }) =>
      listLeaves(content).map(({ path, value }) => ({ keys: path, value, origin })),
    );
}

function describePlace({ file, path }: UserPatch["origin"], keys: Path): string {
  return withoutCredentials(`${formatPath(keys)} in ${file ?? formatPath(path)}`);
}

function listPlaceholders(castle: Castle) {
  return listValues(castle).flatMap(({ value, keys, origin }) => {
    if (typeof value !== "string" || isInScript(keys)) return [];
    // One of castle's own is left only if it is meant as text.
    const name = findPlaceholder(removePlaceholders(value));
    return name === undefined ? [] : [{ name, place: describePlace(origin, keys), keys, origin }];
  });
}

/** The hint for a refused key of a patch, if a placeholder is at or below it. */
export function explainPlaceholder(
  castle: Castle,
  origin: UserPatch["origin"],
  keys: Path,
): string | undefined {
  const found = listPlaceholders(castle).find(
    (one) => one.origin === origin && keys.every((key, index) => one.keys[index] === key),
  );
  return found && `${found.name} is a placeholder. ${PLACEHOLDER_HINT}`;
}

/** Talos accepts a placeholder wherever any text is valid, for example as a password. */
export function findLeftPlaceholders(castle: Castle): SpecWarning | undefined {
  const [first, ...others] = listPlaceholders(castle);
  if (first === undefined) return undefined;
  const more = others.length === 0 ? "" : ` (and ${others.length} more)`;
  return {
    id: "patch-placeholder",
    message: `${first.place} contains ${first.name}, which is sent to the nodes literally${more}`,
    hint: PLACEHOLDER_HINT,
  };
}

/** castle.yaml itself is YAML 1.2, in which 0644 is decimal. */
export function findDecimalPermissions(castle: Castle): SpecWarning | undefined {
  const found = listValues(castle).find(
    ({ keys, value }) =>
      keys.at(-1) === "permissions" && /^(?:4(?:00|40|44)|[5-7][04-7]{2})$/.test(String(value)),
  );
  if (found === undefined || found.value === 0o770) return undefined;
  return {
    id: "decimal-permissions",
    message: `${describePlace(found.origin, found.keys)} is read as a decimal number`,
    hint: `write 0o${String(found.value)}`,
  };
}

/** Helm ignores a key that it does not know. */
export function findStrayValueKey({ network, bootstrap = [] }: Castle): SpecWarning | undefined {
  const key = [network.cilium, network.bootstrap?.chart, ...bootstrap.map(({ chart }) => chart)]
    .flatMap((chart) => listLeaves(chart?.values))
    .map(({ path }) => formatPath(path))
    .find((path) => findStrayCharacter(path) !== undefined);
  const stray = findStrayCharacter(key ?? "");
  return (
    stray && {
      id: "stray-character",
      message: `Helm ignores ${key}: the key has ${stray.name}`,
      hint: stray.hint,
    }
  );
}
