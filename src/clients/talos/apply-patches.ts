import { mkdtemp, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { parse } from "yaml";
import type { CastleNode, MachinePatch, Role, UserPatch } from "../../spec/castle.ts";
import { getAt, isDeletion, isMapping, mergeTrees, valueAt } from "../../spec/config-tree.ts";
import { identifyDocument, splitPatch } from "../../spec/patch-translation.ts";
import { indexDocuments } from "./config-edits.ts";
import { formatYaml, joinDocuments, splitDocuments } from "./config-text.ts";
import { moveSections, needsMove } from "./move-sections.ts";
import { type Talosctl, type TalosctlAnswer, tryTalosctl } from "./talosctl.ts";

/** Changes nothing. After a JSON patch, it makes talosctl check the keys and write them in its usual order. */
const EMPTY_PATCH = { machine: {} };

/**
 * Applies patches to a configuration from `generateRoles`. Those of the v1alpha1 document go first, because talosctl
 * refuses JSON patches once there is a second document.
 */
export async function patchRole(
  tool: Talosctl,
  folder: string,
  node: Pick<CastleNode, "role" | "adopted">,
  patches: readonly UserPatch["content"][],
): Promise<TalosctlAnswer> {
  const own = await mkdtemp(join(folder, "patches-"));
  // By file: a patch may hold a secret, and everyone can read arguments.
  const write = async (name: string, text: string) => {
    await writeFile(join(own, name), text, { mode: 0o600 });
    return join(own, name);
  };
  const apply = async (config: string, list: readonly unknown[]) => {
    const files = await Promise.all(list.map((patch, index) => write(`${index}.yaml`, formatYaml(patch))));
    return tryTalosctl(tool, ["machineconfig", "patch", config, ...files.map((file) => `--patch=@${file}`)]);
  };
  const generated = locateRole(folder, node.role, node.adopted?.contract);
  if (node.adopted !== undefined) {
    const defaults = await readFile(generated, "utf8");
    const fitted = fitToContract(defaults, patches);
    return apply(generated, node.adopted.like === undefined ? fitted : omitIdleDeletions(defaults, fitted));
  }
  const ofDocuments = patches.filter((patch) => getAt(patch, "kind") !== undefined);
  const ofV1alpha1 = [...patches.filter((patch) => !ofDocuments.includes(patch)), EMPTY_PATCH];
  const moving = ofDocuments.filter(needsMove);
  if (moving.length === 0) return apply(generated, [...ofV1alpha1, ...ofDocuments]);
  const patched = await apply(generated, ofV1alpha1);
  const v1alpha1: unknown = parse(patched.stdout);
  if (!isMapping(v1alpha1)) return patched;
  return apply(
    await write("moved.yaml", joinDocuments(moveSections(v1alpha1, moving)).reveal()),
    ofDocuments,
  );
}

/** @param contract undefined: the one for the machines that castle creates */
export function locateRole(folder: string, role: Role, contract?: string): string {
  return join(folder, contract ?? "roles", `${role}.yaml`);
}

/** Moves the settings of the first patch, which is castle's own, to the documents that the configuration will have. */
function fitToContract(
  defaults: string,
  [own, ...others]: readonly UserPatch["content"][],
): readonly unknown[] {
  const kinds = new Set<unknown>();
  for (const document of [...splitDocuments(defaults), ...others]) {
    if (isDeletion(document)) kinds.delete(getAt(document, "kind"));
    else kinds.add(getAt(document, "kind"));
  }
  return [...splitPatch(isMapping(own) ? own : {}, kinds), ...others, EMPTY_PATCH];
}

/** talosctl refuses to delete what does not exist, and a worker lacks many defaults of a control plane. */
function omitIdleDeletions(defaults: string, patches: readonly unknown[]): readonly unknown[] {
  const documents = new Map(indexDocuments(defaults));
  return patches.flatMap((patch) => {
    if (!isMapping(patch)) return [patch];
    const id = identifyDocument(patch);
    if (isDeletion(patch)) return documents.delete(id) ? [patch] : [];
    const present = documents.get(id) ?? {};
    const kept = keepEffective(patch, present);
    documents.set(id, mergeTrees(present, kept));
    return Object.keys(kept).length === 0 ? [] : [kept];
  });
}

function keepEffective(patch: MachinePatch, present: unknown): MachinePatch {
  const entries = Object.entries(patch).flatMap(([key, value]): [string, unknown][] => {
    const old = valueAt(present, [key]);
    if (isDeletion(value)) return old === undefined || isDeletion(old) ? [] : [[key, value]];
    if (!isMapping(value) || Object.keys(value).length === 0) return [[key, value]];
    const inner = keepEffective(value, old);
    return Object.keys(inner).length === 0 ? [] : [[key, inner]];
  });
  return Object.fromEntries(entries);
}
