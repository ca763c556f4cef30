import { mkdtemp, writeFile } from "node:fs/promises";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import type { Castle, CastleNode } from "../spec/castle.ts";
import type { Path } from "../spec/fault.ts";
import { mapLimit } from "../support/map-limit.ts";
import { Secret } from "../support/secret.ts";
import { generateRoles, patchRole } from "./config.ts";
import type { NodeEnvironment } from "./node-environment.ts";
import { buildPatches } from "./patches.ts";
import { DOCUMENT_KEYS, hidePatchValues } from "./rejections.ts";
import { generateSecrets } from "./secrets.ts";
import { type Talosctl, tryTalosctl, withScratchFolder } from "./talosctl.ts";

export interface ConfigFault {
  /** The first node that has the fault. */
  readonly node: string;
  /** The key in castle.yaml; empty if no patch causes the fault. */
  readonly path: Path;
  /** Talos' message, without the values of patches. */
  readonly reason: string;
}

/** The last contract without an RSA key, which takes seconds to generate. No node gets these secrets. */
const QUICK_SECRETS_CONTRACT = "v1.6";
const UNUSED_DISK_KEY = new Secret("only for validation");
/** Locating a fault takes several runs of talosctl. */
const MAX_FAULTS = 5;

/**
 * One node for each combination of role and patches, with all of its patches. The other nodes differ only in names and
 * addresses, which the spec's own checks cover.
 */
export function listDistinctConfigs(castle: Castle, environment: NodeEnvironment) {
  const keys = castle.nodes.map(({ role, patches }) => JSON.stringify([role, patches]));
  return castle.nodes
    .filter((_, index) => keys.indexOf(keys[index] ?? "") === index)
    .map((node) => ({ node, patches: buildPatches(castle, node, environment, UNUSED_DISK_KEY) }));
}

/** Runs Talos' validator on the machine configurations. Needs none of the castle's secrets. */
export function findConfigFaults(
  tool: Talosctl,
  castle: Castle,
  environment: NodeEnvironment,
): Promise<readonly ConfigFault[]> {
  return withScratchFolder(tool, async (folder) => {
    await generateRoles(tool, castle, await generateSecrets(tool, QUICK_SECRETS_CONTRACT), folder);
    // A rack's nodes boot the nocloud image, which runs in cloud mode.
    const mode = environment.mode === "container" ? "container" : "cloud";
    const validate = async ({ role }: CastleNode, patches: readonly unknown[]) => {
      const patched = await patchRole(tool, folder, role, patches);
      if (patched.rejections.length > 0) return patched.rejections;
      const file = join(await mkdtemp(join(folder, "config-")), "config.yaml");
      await writeFile(file, patched.stdout, { mode: 0o600 });
      return (await tryTalosctl(tool, ["validate", `--mode=${mode}`, `--config=${file}`])).rejections;
    };
    const rejected = await mapLimit(
      listDistinctConfigs(castle, environment),
      availableParallelism(),
      async (config) =>
        (await validate(config.node, config.patches)).map((reason) => ({ ...config, reason })),
    );
    const distinct = rejected
      .flat()
      .filter(({ reason }, index, all) => all.findIndex((other) => other.reason === reason) === index);
    return mapLimit(
      distinct.slice(0, MAX_FAULTS),
      availableParallelism(),
      async ({ node, patches, reason }) => {
        const ofUser = [...castle.talos.patches, ...node.patches].map(({ content }) => content);
        const ofCastle = patches.slice(0, patches.length - ofUser.length);
        const path = await locateCause(ofUser, async (kept) =>
          (await validate(node, [ofCastle, kept].flat())).includes(reason),
        );
        return {
          node: node.name,
          path: toSpecPath(castle, node, path),
          reason: hidePatchValues(reason, ofUser),
        };
      },
    );
  });
}

/**
 * Most of Talos' messages name no key. So this bisects for the first entry of a list or mapping with which the fault
 * appears, and then does the same inside that entry.
 * @param hasFault whether the fault appears with this in place of the value
 */
async function locateCause(value: unknown, hasFault: (kept: unknown) => Promise<boolean>): Promise<Path> {
  if (typeof value !== "object" || value === null) return [];
  const all: readonly (readonly [string, unknown])[] = Object.entries(value);
  const header = all.filter(([key]) => DOCUMENT_KEYS.includes(key));
  const entries = all.filter((entry) => !header.includes(entry));
  const build = (kept: typeof all) =>
    Array.isArray(value) ? kept.map(([, item]) => item) : Object.fromEntries([...header, ...kept]);
  let [low, high] = [0, entries.length];
  while (low < high) {
    const count = Math.floor((low + high) / 2);
    if (await hasFault(build(entries.slice(0, count)))) high = count;
    else low = count + 1;
  }
  const cause = entries[high - 1];
  if (cause === undefined) return [];
  const [key, child] = cause;
  const below = await locateCause(child, (kept) =>
    hasFault(build([...entries.slice(0, high - 1), [key, kept]])),
  );
  return [Array.isArray(value) ? Number(key) : key, ...below];
}

function toSpecPath({ talos }: Castle, { patches }: CastleNode, [index, ...keys]: Path): Path {
  if (typeof index !== "number") return [];
  return [...([...talos.patches, ...patches][index]?.origin.path ?? []), ...keys];
}
