import { CastleError } from "../../support/errors/castle-error.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import type { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { isContainer } from "../../spec/driver.ts";
import { minorOf } from "../../spec/versions.ts";
import { readSchematic, schematicOfImage } from "../../clients/talos/extensions.ts";
import { findMissingArgs } from "../../clients/talos/install-config.ts";
import { readCommandLine } from "../../clients/talos/read-image.ts";
import { describeInstaller, normalizeSchematic, schematicId } from "../../clients/talos/schematic.ts";
import type { RunningNode } from "./components.ts";
import { listTalosNodes, type UpgradeStep } from "./path.ts";

export interface SchematicContext {
  readonly run: Pick<CastleRun, "castle" | "signal">;
  readonly clients: Pick<NodeClients, "trusted">;
}

/** A system that is not from the Image Factory counts as one without extensions. */
export async function readRunningSchematic(
  { run: { signal }, clients }: SchematicContext,
  node: CastleNode,
): Promise<string> {
  return (await readSchematic(await clients.trusted(node), { signal })) ?? schematicId([]);
}

/** The schematics of a node's system and of the image that it would install, where they differ. */
async function findChange(context: SchematicContext, node: CastleNode, image: string) {
  const wanted = schematicOfImage(image);
  if (wanted === undefined) return undefined;
  const running = await readRunningSchematic(context, node);
  return [running, normalizeSchematic(context.run.castle, node, running)].includes(wanted)
    ? undefined
    : { running, wanted };
}

/**
 * Names of the nodes whose system has different extensions or kernel arguments from castle.yaml: Talos changes them only
 * during an installation.
 * @param images that each node would install, by node
 */
export async function findOtherSchematics(
  context: SchematicContext,
  images: ReadonlyMap<string, string>,
): Promise<ReadonlySet<string>> {
  const { nodes } = context.run.castle;
  const differs = async (node: CastleNode) =>
    (await findChange(context, node, images.get(node.name) ?? "")) !== undefined ||
    (await readMissingKernelArgs(context, node)).length > 0;
  const found = await Promise.all(nodes.map(differs));
  return new Set(nodes.filter((_, index) => found[index]).map(({ name }) => name));
}

/**
 * The steps, and one more that installs the same version again on nodes that only lack the wanted extensions.
 * @param nodes in the order in which they are interrupted
 * @param others names of the nodes with another schematic
 */
export function addReinstallation(
  steps: readonly UpgradeStep[],
  nodes: readonly RunningNode[],
  { others, talos }: { readonly others: ReadonlySet<string>; readonly talos: string },
): readonly UpgradeStep[] {
  const id = `talos-1.${minorOf(talos)}`;
  const upgraded = listTalosNodes(steps);
  const due = nodes.map(({ name }) => name).filter((name) => others.has(name) && !upgraded.has(name));
  if (due.length === 0) return steps;
  const last = steps.find((step) => step.id === id);
  if (last === undefined) return [...steps, { product: "talos", id, from: [talos], to: talos, nodes: due }];
  const all = nodes.map(({ name }) => name).filter((name) => due.includes(name) || last.nodes.includes(name));
  return steps.map((step) => (step === last ? { ...last, from: [...last.from, talos], nodes: all } : step));
}

/** @throws CastleError lifecycle/upgrade-failed if the node's new system lacks the extensions of its image */
export async function assertSchematic(
  context: SchematicContext,
  node: CastleNode,
  image: string,
): Promise<void> {
  const change = await findChange(context, node, image);
  if (change === undefined) return;
  throw new CastleError("lifecycle/upgrade-failed", {
    message: `${node.name} runs the schematic ${change.running}, but castle.yaml requires ${change.wanted}`,
    hint: `castle talosctl -- -n ${node.address} get extensions shows what is installed; run castle upgrade to retry. No other node was changed`,
    details: { node: node.name, ...change },
  });
}

/** The arguments that an upgrade has to pass to GRUB. Undefined: the configuration of an adopted machine decides. */
export async function selectKernelArgs(
  { run: { castle, signal }, clients }: SchematicContext,
  node: CastleNode,
): Promise<readonly string[] | undefined> {
  const { kernelArgs } = describeInstaller(castle, node);
  const { adopted } = node;
  if (adopted === undefined || adopted.isSuccessor || castle.talos.kernelArgs.length > 0) return kernelArgs;
  // Talos carries net.ifnames over only into a command line that is not the image's.
  const namesLinks = adopted.extraKernelArgs?.some((argument) => argument.includes("net.ifnames"));
  if (kernelArgs.length === 0 || namesLinks || isContainer(castle, node)) return undefined;
  const commandLine = await readCommandLine(await clients.trusted(node), { signal });
  return findMissingArgs(commandLine, kernelArgs).length === 0 ? kernelArgs : undefined;
}

/** The arguments in `talos.kernelArgs` that the node's kernel was not started with. */
async function readMissingKernelArgs(
  { run: { castle, signal }, clients }: SchematicContext,
  node: CastleNode,
): Promise<readonly string[]> {
  const { kernelArgs } = castle.talos;
  if (kernelArgs.length === 0 || isContainer(castle, node)) return [];
  return findMissingArgs(await readCommandLine(await clients.trusted(node), { signal }), kernelArgs);
}

/** @throws CastleError lifecycle/upgrade-failed */
export async function assertKernelArgs(context: SchematicContext, node: CastleNode): Promise<void> {
  const missing = await readMissingKernelArgs(context, node);
  if (missing.length === 0) return;
  throw new CastleError("lifecycle/upgrade-failed", {
    message: `${node.name} restarted without the kernel arguments ${missing.join(" ")}`,
    hint: "remove machine.install.grubUseUKICmdline from the patches, run castle up, then run castle upgrade again. No other node was changed",
    details: { node: node.name, missing },
  });
}
