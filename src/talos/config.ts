import { mkdtemp, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { stringify } from "yaml";
import { CastleError } from "../errors/castle-error.ts";
import type { Castle, CastleNode } from "../spec/castle.ts";
import { Secret } from "../support/secret.ts";
import { writeFileAtomic } from "../support/write-file.ts";
import type { NodeEnvironment } from "./node-environment.ts";
import { buildPatches } from "./patches.ts";
import { hidePatchValues } from "./rejections.ts";
import {
  type Talosctl,
  type TalosctlAnswer,
  runTalosctl,
  tryTalosctl,
  withScratchFolder,
} from "./talosctl.ts";
import { API_PORT, apiAddress } from "../spec/control-planes.ts";
import { minorOf } from "../spec/versions.ts";
import { assertUnlocked } from "../spec/locked-files.ts";

/** What goes into the configurations and must be the same each time. */
export interface ConfigSecrets {
  /** As `talosctl gen secrets` wrote it. */
  readonly bundle: Secret;
  /** Opens disks that are encrypted with a static key. */
  readonly diskKey?: Secret;
}

export interface CastleConfigs {
  /** Machine configurations by node name, in the castle's order. */
  readonly nodes: ReadonlyMap<string, Secret>;
  /** With a client certificate of its own at every call, and without targets: see `withTargets`. */
  readonly talosconfig: Secret;
}

/**
 * The machine configurations of all nodes: generated once by `talosctl gen config` with the castle's version contract,
 * then patched node by node, all at once. The same castle, environment and secrets give the same bytes.
 * @throws CastleError talos/render-failed, command/…
 */
export async function renderConfigs(
  tool: Talosctl,
  castle: Castle,
  environment: NodeEnvironment,
  { bundle, diskKey }: ConfigSecrets,
): Promise<CastleConfigs> {
  assertUnlocked(castle);
  return await withScratchFolder(tool, async (folder) => {
    await generateRoles(tool, castle, bundle, folder);
    const rendered = await Promise.all(
      castle.nodes.map(
        async (node) =>
          [node.name, await renderNode({ tool, castle, environment, folder, diskKey }, node)] as const,
      ),
    );
    return {
      nodes: new Map(rendered),
      talosconfig: new Secret(await readFile(join(folder, "roles", "talosconfig"), "utf8")),
    };
  });
}

/** Generates the configuration of each role in a scratch folder, for `patchRole`. */
export async function generateRoles(
  tool: Talosctl,
  castle: Castle,
  bundle: Secret,
  folder: string,
): Promise<void> {
  await writeFile(join(folder, "secrets.yaml"), bundle.reveal(), { mode: 0o600 });
  await runTalosctl(tool, [
    "gen",
    "config",
    castle.name,
    `https://${apiAddress(castle)}:${API_PORT}`,
    `--with-secrets=${join(folder, "secrets.yaml")}`,
    `--output=${join(folder, "roles")}`,
    `--talos-version=${configContract(castle.talos.version)}`,
    `--kubernetes-version=${castle.kubernetes.version.replace(/^v/, "")}`,
    "--with-docs=false",
    "--with-examples=false",
  ]);
}

/** Since 1.12, Talos generates documents of new kinds, which the patches of castle and of its users do not reach. */
const NEWEST_CONTRACT_MINOR = 11;

/**
 * The version whose form the generated secrets and configurations have. Newer versions of Talos still accept that form,
 * so a castle that was upgraded is configured like one that was raised with its version.
 */
export function configContract(talos: string): string {
  return minorOf(talos) > NEWEST_CONTRACT_MINOR ? `v1.${NEWEST_CONTRACT_MINOR}` : talos;
}

/** Writes the configurations as NODE.yaml and talosconfig, mode 0600. */
export async function writeConfigs(folder: string, { nodes, talosconfig }: CastleConfigs): Promise<void> {
  const files: (readonly [string, Secret])[] = [["talosconfig", talosconfig]];
  for (const [name, config] of nodes) files.push([`${name}.yaml`, config]);
  await Promise.all(
    files.map(async ([name, text]) => await writeFileAtomic(join(folder, name), text.reveal())),
  );
}

interface Rendering {
  readonly tool: Talosctl;
  readonly castle: Castle;
  readonly environment: NodeEnvironment;
  readonly folder: string;
  readonly diskKey: Secret | undefined;
}

async function renderNode(
  { tool, castle, environment, folder, diskKey }: Rendering,
  node: CastleNode,
): Promise<Secret> {
  const patches = buildPatches(castle, node, environment, diskKey);
  const { stdout, rejections } = await patchRole(tool, folder, node.role, patches);
  if (rejections.length === 0) return new Secret(`${stdout}\n`);
  const reasons = rejections.map((reason) => hidePatchValues(reason, patches));
  throw new CastleError("talos/render-failed", {
    message: `talosctl cannot apply the patches of ${node.name}: ${reasons.join("; ")}`,
    hint: "check talos.patches and nodes.patches in castle.yaml: castle validate",
  });
}

/** Patches go by file: a user's may hold a secret, and arguments are for everyone to read. */
export async function patchRole(
  tool: Talosctl,
  folder: string,
  role: CastleNode["role"],
  patches: readonly unknown[],
): Promise<TalosctlAnswer> {
  const own = await mkdtemp(join(folder, "patches-"));
  const args = await Promise.all(
    patches.map(async (patch, index) => {
      const path = join(own, `${index}.yaml`);
      await writeFile(path, stringify(patch), { mode: 0o600 });
      return ["--patch", `@${path}`];
    }),
  );
  return tryTalosctl(tool, ["machineconfig", "patch", join(folder, "roles", `${role}.yaml`), ...args.flat()]);
}
