import { readFile } from "node:fs/promises";
import { relative, resolve } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import { homeOf } from "../../formats/home/paths.ts";
import type { Castle, UserPatch } from "../../spec/castle.ts";
import { readDocument } from "../../spec/document.ts";
import { formatProblems } from "../../spec/problem-text.ts";
import { type SpecProblem, formatPath, type Path, withoutCredentials } from "../../spec/problem.ts";
import { hasLabServices } from "../../spec/lab.ts";
import { explainPlaceholder } from "../../spec/patch-leftovers.ts";
import { findStrayCharacter } from "../../spec/stray-characters.ts";
import { placePatch } from "../../spec/user-patches.ts";
import type { SpecWarning } from "../../spec/warnings.ts";
import { withScratch } from "../../support/scratch-folder.ts";
import { sha256 } from "../../support/sha256.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import {
  labEnvironment,
  type NodeEnvironment,
  PROXMOX_ENVIRONMENT,
} from "../../clients/talos/node-environment.ts";
import { findShapeProblems } from "../../clients/talos/patch-shapes.ts";
import { type ConfigProblem, findConfigProblems, listDistinctConfigs } from "../../clients/talos/validate.ts";
import { locateUsualFolder } from "../backup/location/folder.ts";
import type { CastleContext } from "../context/context.ts";
import { findInstalledTalosctl, findTalosctl } from "../tools/programs.ts";
import { assertUnlocked, listLocked } from "../../spec/locked-files.ts";
import { valueAt } from "../../spec/config-tree.ts";
import { findCilium } from "../../spec/mistakes/cilium.ts";
import { describeMistake, findMistakes } from "../../spec/mistakes/find-mistakes.ts";
import { explainUnusable, getVersions, isUntested } from "../../spec/untested.ts";

type SpecSource = Pick<CastleContext, "castle" | "text" | "path" | "folder" | "cwd">;

/**
 * Validates the machine configurations with talosctl, and Cilium's values with its chart, unless both have accepted the
 * same ones before.
 * @throws CastleError spec/invalid, parts/missing
 */
export async function assertConfigsValid(context: CastleContext): Promise<void> {
  const { castle, folder } = context;
  assertUnlocked(castle);
  assertNoMistakes(context);
  const record = homeOf(folder, castle.name).validated;
  const configs = listDistinctConfigs(castle, predictEnvironment(castle));
  const values = findCilium(castle)?.values ?? [];
  const digest = sha256(
    JSON.stringify([castle.talos.version, castle.kubernetes.version, configs, ...[values].flat()]),
  );
  if ((await readFile(record, "utf8").catch(() => undefined)) === digest) return;
  await runValidator(context, await findTalosctl(context, castle));
  const warnings = await validateCilium(context);
  if (warnings.every(({ id }) => id !== "cilium-not-validated")) await writeFileAtomic(record, digest);
}

/** Always runs talosctl, and saves nothing. @throws CastleError spec/invalid, parts/missing */
export async function validateConfigs(context: CastleContext): Promise<void> {
  assertUnlocked(context.castle);
  await runValidator(context, await findTalosctl(context, context.castle));
}

/** Rejects versions that no consent makes usable, such as a typo. @throws CastleError spec/invalid */
export function assertVersionsUsable(context: SpecSource): void {
  const unusable = explainUnusable(getVersions(context.castle));
  if (unusable === undefined) return;
  const { product, ...reason } = unusable;
  throwProblems([{ ...locateSetting(context, undefined, [product, "version"]), ...reason }]);
}

/**
 * Validation for commands that work without talosctl. Downloads and saves nothing.
 * @returns warnings about what could not be checked
 * @throws CastleError spec/invalid
 */
export async function validateConfigsIfPossible(context: CastleContext): Promise<readonly SpecWarning[]> {
  assertNoMistakes(context);
  const unchecked = await validateMachinesIfPossible(context);
  return listLocked(context.castle).length > 0
    ? unchecked
    : [...unchecked, ...(await validateCilium(context))];
}

async function validateCilium(context: CastleContext): Promise<readonly SpecWarning[]> {
  if (findCilium(context.castle) === undefined) return [];
  const finding = await (await import("./validate-cilium.ts")).checkCiliumChart(context);
  if (finding === undefined) return [];
  const { problemPath, id, ...text } = finding;
  if (problemPath !== undefined)
    throwProblems([{ ...locateSetting(context, undefined, problemPath), ...text }]);
  return [{ id, ...text }];
}

async function validateMachinesIfPossible(context: CastleContext): Promise<readonly SpecWarning[]> {
  const locked = listLocked(context.castle).map(({ message, hint }) => ({
    id: "configs-not-validated",
    message: `the machine configurations and their patches were not checked: ${message}`,
    hint,
  }));
  const talosctl = locked.length > 0 ? undefined : await findInstalledTalosctl(context, context.castle);
  if (talosctl !== undefined) {
    await runValidator(context, talosctl);
    return [];
  }
  // An untested release may have kinds and keys that castle's tables lack.
  const hasShapes = !isUntested({ talos: context.castle.talos.version });
  if (hasShapes) assertNoFaults(context, findShapeProblems(context.castle));
  if (locked.length > 0) return locked;
  return [
    {
      id: "configs-not-validated",
      message: `the machine configurations were ${hasShapes ? "checked only for unknown keys and wrong types" : "not checked"}: talosctl ${context.castle.talos.version} is not installed`,
      hint: "castle parts pull downloads it; castle up checks them fully before it changes anything",
    },
  ];
}

/**
 * Rejects the settings that pass every validator, but are certain to fail. Needs no program. Commands that only read a
 * cluster or take it down do not call it, so they work with such a file.
 * @throws CastleError spec/invalid
 */
export function assertNoMistakes(context: SpecSource): void {
  const problems = findMistakes(context.castle)
    .filter(({ isCertain }) => isCertain)
    .map((mistake) => {
      const { source, paths = [], hint } = mistake;
      const { value } = readDocument(context.text);
      const path = paths.find((one) => valueAt(value, one) !== undefined) ?? paths.at(-1) ?? [];
      const message = withoutCredentials(describeMistake(context.castle, mistake));
      return { ...locateSetting(context, source?.origin, source?.keys ?? path), message, hint };
    });
  throwProblems(problems);
}

/** @returns a warning if its folder has backups @throws CastleError spec/invalid if `backup.to` is not a usable location */
export function validateBackupLocation(context: CastleContext): readonly SpecWarning[] {
  const { problem, isRefused } = locateUsualFolder(context);
  if (problem === undefined) return [];
  if (isRefused === true)
    throwProblems([{ ...locateSetting(context, undefined, ["backup", "to"]), ...problem }]);
  return [{ id: "backup-location", ...problem }];
}

async function runValidator(context: CastleContext, talosctl: string): Promise<void> {
  const { castle, signal } = context;
  await withScratch("validate", async (folder) => {
    const tool = { path: talosctl, folder, signal };
    assertNoFaults(context, await findConfigProblems(tool, castle, predictEnvironment(castle)));
  });
}

function assertNoFaults(context: CastleContext, found: readonly ConfigProblem[]): void {
  throwProblems(found.map((problem) => placeProblem(context, problem)));
}

function throwProblems(found: readonly SpecProblem[]): void {
  if (found.length === 0) return;
  const problems = found.toSorted(
    (one, other) => one.file.localeCompare(other.file) || one.line - other.line,
  );
  throw new CastleError("spec/invalid", {
    // Without the lines themselves: a patch may contain a password.
    message: formatProblems(problems, ""),
    hint: "nothing was changed; correct the file, and check it with castle validate",
    details: { faults: problems },
  });
}

/** The check runs before a lab starts, and does not depend on the ports of its services. */
export function predictEnvironment(castle: Castle): NodeEnvironment {
  const gateway = `http://${castle.network.gateway}`;
  return hasLabServices(castle)
    ? labEnvironment({ registry: gateway, discovery: gateway })
    : PROXMOX_ENVIRONMENT;
}

function placeProblem(context: CastleContext, problem: ConfigProblem): SpecProblem {
  const { node, origin, keys, by, reason } = problem;
  const stray = findStrayCharacter(keys.join());
  const hint = stray
    ? `this key has ${stray.name}: ${stray.hint}`
    : ((origin && explainPlaceholder(context.castle, origin, keys)) ?? problem.hint);
  const place = locateSetting(context, origin, keys);
  return {
    ...place,
    message: withoutCredentials(
      `${by} rejects ${place.path || "the machine configuration"} for ${node}: ${reason}`,
    ),
    ...(hint === undefined ? {} : { hint }),
  };
}

/** @param keys inside the patch; without one, inside castle.yaml */
function locateSetting(context: SpecSource, origin: UserPatch["origin"] | undefined, keys: Path) {
  const path = [...(origin?.path ?? []), ...keys];
  const absolute = origin?.file === undefined ? context.path : resolve(context.folder, origin.file);
  const file = relative(context.cwd, absolute);
  return {
    file: file.startsWith("..") ? absolute : file,
    ...((origin && placePatch(context.castle, origin, keys)) ??
      readDocument(context.text).place(path, "key")),
    path: withoutCredentials(formatPath(path)),
  };
}
