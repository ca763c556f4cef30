import { CastleError, type HintedMessage } from "../support/errors/castle-error.ts";
import { isOlder, parseVersion } from "../support/version.ts";
import { versions } from "../support/versions.ts";
import type { Castle } from "./castle.ts";
import { minorOf, runsKubernetes, type Versions } from "./versions.ts";

const TITLES = { talos: "Talos", kubernetes: "Kubernetes" } as const;
const TESTED = `Talos 1.${minorOf(versions.talos)} and Kubernetes 1.${minorOf(versions.kubernetes)}`;

/** The versions of a spec, a node, or a backup, as far as they are known. */
export type SeenVersions = { readonly [Product in keyof Versions]?: string | undefined };

/** A release of a later minor version than castle was tested with. */
export interface UntestedRelease {
  readonly product: keyof Versions;
  readonly version: string;
  /** For --allow-untested: talos-1.15. */
  readonly id: string;
  /** Only the next minor version can be allowed. */
  readonly isNext: boolean;
}

export function getVersions({ talos, kubernetes }: Pick<Castle, keyof Versions>): Versions {
  return { talos: talos.version, kubernetes: kubernetes.version };
}

/** The newest version of each product, if it is untested. */
export function findUntested(...seen: readonly SeenVersions[]): readonly UntestedRelease[] {
  return (["talos", "kubernetes"] as const).flatMap((product) => {
    const version = seen
      .map((one) => one[product] ?? "")
      .reduce((one, other) => (isOlder(one, other) ? other : one), "");
    const next = `1.${minorOf(versions[product]) + 1}`;
    if (isOlder(version, next)) return [];
    const parsed = parseVersion(version);
    const minor = `${parsed?.major}.${parsed?.minor}`;
    return { product, version, id: `${product}-${minor}`, isNext: minor === next };
  });
}

export function isUntested(seen: SeenVersions): boolean {
  return findUntested(seen).length > 0;
}

function describeReleases(releases: readonly UntestedRelease[]): string {
  const names = releases.map(({ product, version }) => `${TITLES[product]} ${version}`).join(" and ");
  return `${names} ${releases.length === 1 ? "is" : "are"} untested: the newest releases that this castle knows are ${TESTED}`;
}

function formatConsent(releases: readonly UntestedRelease[]): string {
  return `--allow-untested ${releases.map(({ id }) => id).join(",")}`;
}

/** Undefined if all versions are tested. */
export function describeUntested(...seen: readonly SeenVersions[]): HintedMessage | undefined {
  const releases = findUntested(...seen);
  if (releases.length === 0) return undefined;
  const rule = releases.every(({ isNext }) => isNext) ? `need ${formatConsent(releases)}` : "are refused";
  return {
    message: describeReleases(releases),
    hint: `update castle. Until then, commands that configure, wipe, or delete machines ${rule}`,
  };
}

export interface UnusableVersion {
  readonly product: "talos" | "kubernetes";
  readonly message: string;
  readonly hint: string;
}

/** Why no consent lets castle configure machines with these versions. Undefined if there is no such reason. */
export function explainUnusable(
  wanted: Versions,
  running: readonly SeenVersions[] = [],
): UnusableVersion | undefined {
  const releases = findUntested(wanted, ...running);
  const distant = releases.find(({ isNext }) => !isNext);
  if (distant !== undefined) {
    const { product, version } = distant;
    const isRunning = running.some((one) => one[product] === version);
    return {
      product,
      message: `${describeReleases([distant])}, and it changes machines only up to one minor release later`,
      hint: isRunning ? "update castle" : `update castle, or correct ${version} if it is a typo`,
    };
  }
  const newest = { ...wanted };
  for (const { product, version } of releases) newest[product] = version;
  const { talos, kubernetes } = newest;
  if (releases.length === 0 || runsKubernetes(talos, kubernetes)) return undefined;
  const outdated = isUntested({ kubernetes }) ? "talos" : "kubernetes";
  return {
    product: "kubernetes" as const,
    message: `Talos ${talos} does not support Kubernetes ${kubernetes}`,
    hint: `upgrade ${TITLES[outdated]} first, or change both versions together`,
  };
}

/**
 * @param allowed from --allow-untested
 * @throws CastleError lifecycle/untested-version
 */
export function assertUntestedAllowed(
  wanted: Versions,
  running: readonly SeenVersions[],
  allowed: readonly string[] = [],
): void {
  const releases = findUntested(wanted, ...running);
  const unusable = explainUnusable(wanted, running);
  if (unusable === undefined && releases.every(({ id }) => allowed.includes(id))) return;
  const { message, hint } = unusable ?? {
    message: `${describeReleases(releases)}. It configures, wipes, or deletes such machines only with your consent`,
    hint: `update castle, or run the same command with ${formatConsent(releases)}`,
  };
  const details = { releases: releases.map(({ id }) => id) };
  throw new CastleError("lifecycle/untested-version", { message, hint, details });
}
