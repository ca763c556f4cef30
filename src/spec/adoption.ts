import { z } from "zod";
import { resolveVmShape, vmShape } from "./adopted-vm.ts";
import type { Adoption, Castle, CastleNode } from "./castle.ts";
import type { Draft } from "./draft.ts";
import { formatPath, type Path } from "./problem.ts";
import { dropDomain } from "./identity.ts";
import { known } from "./known.ts";
import { buildTopologyLabels } from "./node-labels.ts";
import type { Spec } from "./schema.ts";
import { section, text } from "./schema-parts.ts";
import { toSuccessor } from "./successor.ts";
import { patches, resolvePatches } from "./user-patches.ts";

export const ADOPTED_NODES: Path = ["adopted", "nodes"];

const kernelArgs = z.array(text(/^[!-~]{1,2048}$/, "a kernel argument without spaces"), {
  error: "a list of kernel arguments",
});

const adoptedNode = section({
  contract: text(/^v1\.\d{1,2}$/, "a minor version of Talos, such as v1.12").describe(
    "The Talos version whose defaults the node's configuration starts from. Required without `like`.",
  ),
  platform: text(/^[a-z][-a-zA-Z0-9]{0,31}$/, "a Talos platform, such as metal or nocloud").describe(
    "The platform of the node's image and installer. Required without `like`.",
  ),
  like: text(/^[a-z0-9][-a-z0-9.]{0,252}$/i, "the name of an adopted node").describe(
    "For a node that castle adds: the adopted node whose settings it gets, without its identity.",
  ),
  schematic: text(/^[0-9a-f]{64}$/, "the 64 hexadecimal digits of a schematic").describe(
    "The Image Factory schematic for upgrades. Default: that of `extensions` and `talos.kernelArgs`.",
  ),
  installer: text(/^[a-z0-9][-\w.]*(?::\d+)?(?:\/[-\w.]+)+$/, "an image without a tag").describe(
    "The installer image for upgrades, without a tag. Default: the Image Factory's.",
  ),
  kernelArgs: kernelArgs.describe(
    "The kernel arguments in the node's image. `talos.kernelArgs` are added to them.",
  ),
  extraKernelArgs: kernelArgs.describe(
    "The kernel arguments that the node runs with although its image lacks them. A new machine's image has them.",
  ),
  unlisted: kernelArgs.describe(
    "The names of what else the node boots with: arguments whose values castle does not store, and other parts of `schematic`.",
  ),
  link: text(/^[-\w.]{1,15}$/, "the name of a link, such as ens18").describe(
    "The link that has the node's address.",
  ),
  dhcp: z
    .boolean({ error: "true or false" })
    .describe("Whether that link runs DHCP on a new machine. Default: as the patches say."),
  vm: vmShape.describe(
    "Proxmox options for a new machine, with the slots of its `disks` and `cards`. An option replaces that in `adopted.vm`.",
  ),
  patches: patches.describe("Patches for this machine alone, such as its network and install disk."),
}).partial();

export const adoptedSection = section({
  vm: vmShape.describe("Proxmox options for the new machines of all adopted nodes.").optional(),
  patches: patches.describe("Patches for all adopted machines, applied before any other.").optional(),
  nodes: z
    .record(z.string(), adoptedNode, { error: "a mapping from node name to its settings" })
    .describe("The adopted nodes, by name."),
});

export function resolveAdoption({ adopted }: Spec, draft: Draft, name: string): Adoption | undefined {
  if (adopted === undefined || !Object.hasOwn(adopted.nodes, name)) return undefined;
  const entry = [...ADOPTED_NODES, name];
  // For a node with `like`, `addSiblingSettings` fills in the rest.
  const { contract = "", platform = "", like, vm, ...stated } = known(adopted.nodes[name]);
  if (like === undefined && (contract === "" || platform === "")) {
    draft.problem(entry, {
      message: `${formatPath(entry)} lacks ${contract === "" ? "contract" : "platform"}`,
      hint: "restore what castle adopt wrote; for a new node, name an adopted one in like",
    });
  }
  const shared = like === undefined ? adopted.vm : undefined;
  const owners = like === undefined ? [["adopted"], entry] : [entry];
  return {
    ...stated,
    ...((vm ?? shared) && { vm: resolveVmShape({ ...shared, ...vm }) }),
    contract,
    platform,
    ...(like !== undefined && { like: dropDomain(like.toLowerCase()) }),
    patches: owners.flatMap((owner) => resolvePatches(draft, [...owner, "patches"])),
  };
}

/** The node with castle's own defaults, as on a machine that was created without its entry in `adopted`. */
export function dropAdoption(castle: Pick<Castle, "name">, { adopted, ...node }: CastleNode): CastleNode {
  if (adopted === undefined) return node;
  return { ...node, labels: { ...buildTopologyLabels(castle.name, node.host), ...node.labels } };
}

/** The cluster after these nodes got new machines. */
export function withNewMachines(castle: Castle, names: readonly string[]): Castle {
  const nodes = castle.nodes.map((node) =>
    names.includes(node.name) ? toSuccessor(castle, node.declared ?? node) : node,
  );
  return { ...castle, nodes };
}

/** A node with an entry in `adopted` whose machine is not the adopted one. */
export interface ReplacedNode {
  readonly name: string;
  /** False: its machine was created with castle's own defaults. The next one inherits. */
  readonly inherits: boolean;
}

export function withReplaced(castle: Castle, replaced: readonly ReplacedNode[]): Castle {
  const nodes = castle.nodes.map((node) => {
    const found = replaced.find(({ name }) => name === node.name);
    if (found === undefined) return node;
    const { declared = node } = node;
    if (!found.inherits) return { ...dropAdoption(castle, declared), declared };
    return hasAdoptedMachine(declared) ? toSuccessor(castle, declared) : declared;
  });
  return { ...castle, nodes };
}

/** A spec that was parsed again does not know which machines were replaced. */
export function keepReplaced(parsed: Castle, running: Castle): Castle {
  const unresolved = new Set(parsed.nodes.filter(hasAdoptedMachine).map(({ name }) => name));
  const replaced = listWithEntries(running)
    .filter((node) => unresolved.has(node.name) && !hasAdoptedMachine(node))
    .map(({ name, adopted }) => ({ name, inherits: adopted !== undefined }));
  return replaced.length === 0 ? parsed : withReplaced(parsed, replaced);
}

/** Also those whose current machines were created without their entries. */
export function listWithEntries({ nodes }: Pick<Castle, "nodes">): readonly CastleNode[] {
  return nodes.filter(({ adopted, declared }) => (adopted ?? declared) !== undefined);
}

export function listAdopted({ nodes }: Pick<Castle, "nodes">): readonly CastleNode[] {
  return nodes.filter(({ adopted }) => adopted !== undefined);
}

/** Whether the node still runs on the machine that was adopted. */
export function hasAdoptedMachine({ adopted }: Pick<CastleNode, "adopted">): boolean {
  return adopted !== undefined && adopted.isSuccessor !== true;
}
