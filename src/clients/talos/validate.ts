import { mkdtemp, writeFile } from "node:fs/promises";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import pMap from "p-map";
import type { Castle, CastleNode, UserPatch, MachinePatch } from "../../spec/castle.ts";
import { isMapping } from "../../spec/config-tree.ts";
import { isContainer } from "../../spec/driver.ts";
import type { Path } from "../../spec/problem.ts";
import { listUserPatches } from "../../spec/patch-translation.ts";
import { Secret } from "../../support/secret.ts";
import { patchRole } from "./apply-patches.ts";
import { generateRoles, type Rendering } from "./config.ts";
import { findConflicts, findNewerKinds } from "./conflicts.ts";
import type { NodeEnvironment } from "./node-environment.ts";
import { buildPatches } from "./patches.ts";
import { DOCUMENT_KEYS, explainRejection, type Rejection } from "./rejections.ts";
import { generateSecrets } from "./secrets.ts";
import { type Talosctl, tryTalosctl, withScratchFolder } from "./talosctl.ts";

export interface ConfigProblem extends Rejection {
  /** The first node that has the problem. */
  readonly node: string;
  /** Undefined: no patch causes the problem. */
  readonly origin: UserPatch["origin"] | undefined;
  /** Inside the patch. */
  readonly keys: Path;
}

/** The last contract without an RSA key, which takes seconds to generate. No node gets these secrets. */
export const QUICK_SECRETS_CONTRACT = "v1.6";
export const UNUSED_DISK_KEY = new Secret("only for validation");
/** Locating a problem takes several runs of talosctl. */
const MAX_PROBLEMS = 5;

export interface DistinctConfig {
  readonly node: CastleNode;
  readonly patches: readonly [MachinePatch, ...UserPatch["content"][]];
}

/**
 * One node for each combination of role, patches and what these can conflict with. The other nodes differ only in names,
 * addresses and labels, which the spec's own checks cover.
 */
export function listDistinctConfigs(castle: Castle, environment: NodeEnvironment): readonly DistinctConfig[] {
  const keys = castle.nodes.map((node) => {
    const text = JSON.stringify(listUserPatches(castle, node).map(({ content }) => content));
    const mentioned = [node.name, node.mac, ...node.nics.map(({ mac }) => mac)].filter(
      (word) => word !== "" && text.includes(word.toLowerCase()),
    );
    return [
      node.role,
      node.metal ? "metal" : node.driver,
      node.adopted?.contract,
      node.taints.length,
      ...mentioned,
      text,
    ].join();
  });
  return castle.nodes
    .filter((_, index) => keys.indexOf(keys[index] ?? "") === index)
    .map((node) => ({ node, patches: buildPatches(castle, node, environment, UNUSED_DISK_KEY) }));
}

/** Runs the Talos validator on the machine configurations. Needs none of the cluster's secrets. */
export function findConfigProblems(
  tool: Talosctl,
  castle: Castle,
  environment: NodeEnvironment,
): Promise<readonly ConfigProblem[]> {
  return withScratchFolder(tool, async (folder) => {
    await generateRoles(
      tool,
      castle,
      { bundle: await generateSecrets(tool, QUICK_SECRETS_CONTRACT) },
      folder,
    );
    const validation = { tool, folder, castle, environment };
    const rejected = await pMap(
      listDistinctConfigs(castle, environment),
      async ({ node }) => (await validateNode(validation, node)).map((rejection) => ({ node, rejection })),
      { concurrency: availableParallelism() },
    );
    const distinct = rejected
      .flat()
      .filter(
        ({ rejection }, index, all) =>
          all.findIndex((other) => isDeepStrictEqual(other.rejection, rejection)) === index,
      );
    return pMap(
      distinct.slice(0, MAX_PROBLEMS),
      ({ node, rejection }) => locateProblem(validation, node, rejection),
      { concurrency: availableParallelism() },
    );
  });
}

/** A string is talosctl's own message, which may quote values of patches. */
async function validateNode(
  { tool, folder, castle, environment }: Rendering,
  node: CastleNode,
): Promise<readonly (Rejection | string)[]> {
  const newer = findNewerKinds(castle, node);
  if (newer.length > 0) return newer;
  const patched = await patchRole(
    tool,
    folder,
    node,
    buildPatches(castle, node, environment, UNUSED_DISK_KEY),
  );
  if (patched.rejections.length > 0) return patched.rejections;
  // castle sets nothing on an adopted node that a patch could conflict with.
  const conflicts = node.adopted === undefined ? findConflicts(castle, node, patched.stdout) : [];
  if (conflicts.length > 0) return conflicts;
  const file = join(await mkdtemp(join(folder, "config-")), "config.yaml");
  await writeFile(file, patched.stdout, { mode: 0o600 });
  // Virtual machines boot the nocloud image, which runs in cloud mode.
  const installed = node.metal === undefined || node.adopted !== undefined ? "cloud" : "metal";
  const mode = isContainer(castle, node) ? "container" : installed;
  return (await tryTalosctl(tool, ["validate", `--mode=${mode}`, `--config=${file}`])).rejections;
}

async function locateProblem(
  validation: Rendering,
  node: CastleNode,
  rejection: Rejection | string,
): Promise<ConfigProblem> {
  const { castle } = validation;
  const patches = listUserPatches(castle, node);
  const contents = patches.map(({ content }) => content);
  const first = node.adopted?.patches.length ?? 0;
  const shared = first + castle.talos.patches.length;
  const [index, ...keys] = await locateCause(contents, async (kept) => {
    const parts = [kept]
      .flat()
      .flatMap((content): UserPatch[] =>
        Array.isArray(content) || isMapping(content) ? [{ content, origin: { path: [] } }] : [],
      );
    const talos = { ...castle.talos, patches: parts.slice(first, shared) };
    const adopted = node.adopted && { adopted: { ...node.adopted, patches: parts.slice(0, first) } };
    const found = await validateNode(
      { ...validation, castle: { ...castle, talos } },
      { ...node, ...adopted, patches: parts.slice(shared) },
    );
    return found.some((other) => isDeepStrictEqual(other, rejection));
  });
  const cause = patches[Number(index)];
  return {
    ...(typeof rejection === "string" ? explainRejection(rejection, contents) : rejection),
    node: node.name,
    origin: cause?.origin,
    keys,
  };
}

/**
 * Most of the Talos messages name no key. So this bisects for the first entry of a list or mapping with which the problem
 * appears, and then does the same inside that entry.
 * @param hasProblem whether the problem appears with this in place of the value
 */
async function locateCause(value: unknown, hasProblem: (kept: unknown) => Promise<boolean>): Promise<Path> {
  if (typeof value !== "object" || value === null) return [];
  const all: readonly (readonly [string, unknown])[] = Object.entries(value);
  const header = all.filter(([key]) => DOCUMENT_KEYS.includes(key));
  const entries = all.filter((entry) => !header.includes(entry));
  const build = (kept: typeof all) =>
    Array.isArray(value) ? kept.map(([, item]) => item) : Object.fromEntries([...header, ...kept]);
  let [low, high] = [0, entries.length];
  while (low < high) {
    const count = Math.floor((low + high) / 2);
    if (await hasProblem(build(entries.slice(0, count)))) high = count;
    else low = count + 1;
  }
  const cause = entries[high - 1];
  if (cause === undefined) return [];
  const [key, child] = cause;
  const below = await locateCause(child, (kept) =>
    hasProblem(build([...entries.slice(0, high - 1), [key, kept]])),
  );
  return [Array.isArray(value) ? Number(key) : key, ...below];
}
