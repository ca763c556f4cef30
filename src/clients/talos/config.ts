import { readFile, writeFile } from "node:fs/promises";
import { availableParallelism } from "node:os";
import { dirname, join } from "node:path";
import pMap from "p-map";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import { apiEndpoint } from "../../spec/control-planes.ts";
import { isContainer } from "../../spec/driver.ts";
import { assertUnlocked } from "../../spec/locked-files.ts";
import { minorOf } from "../../spec/versions.ts";
import { Secret } from "../../support/secret.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import { setVersions, stateHostname } from "./adopted-config.ts";
import { locateRole, patchRole } from "./apply-patches.ts";
import { formatDocuments, splitDocuments } from "./config-text.ts";
import { encryptSeparateVolume } from "./disk-encryption.ts";
import { getInstallDisk, pinInstallDisk, selectImageArgs } from "./install-config.ts";
import type { NodeEnvironment } from "./node-environment.ts";
import { buildPatches } from "./patches.ts";
import { hidePatchValues } from "./rejections.ts";
import { runTalosctl, type Talosctl, withScratchFolder } from "./talosctl.ts";
import { getAt, getList, getMapping } from "../../spec/config-tree.ts";

/** Inputs of the configurations that must not change between runs. */
export interface ConfigSecrets {
  /** As `talosctl gen secrets` wrote it. */
  readonly bundle: Secret;
  /** Opens disks that are encrypted with a static key. */
  readonly diskKey?: Secret | undefined;
}

export interface CastleConfigs {
  /** Machine configurations by node name, in the cluster's order. */
  readonly nodes: ReadonlyMap<string, Secret>;
  /** Has a new client certificate on every call, and no targets; see `withTargets`. */
  readonly talosconfig: Secret;
}

/**
 * The machine configurations of all nodes: generated once by `talosctl gen config` with the cluster's version contract,
 * then patched node by node. The same spec, environment and secrets give the same bytes.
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
    await generateRoles(tool, castle, { bundle }, folder);
    const rendered = await pMap(
      castle.nodes,
      async (node) =>
        [node.name, await renderNode({ tool, castle, environment, folder }, node, diskKey)] as const,
      { concurrency: availableParallelism() },
    );
    return {
      nodes: new Map(rendered),
      talosconfig: new Secret(await readFile(join(folder, "roles", "talosconfig"), "utf8")),
    };
  });
}

/**
 * Generates the configuration of each role in a scratch folder, for `patchRole`.
 * @param contracts in addition to the one for the machines that castle creates
 */
export async function generateRoles(
  tool: Talosctl,
  castle: Castle,
  { bundle, contracts = listContracts(castle) }: { bundle: Secret; contracts?: readonly string[] },
  folder: string,
): Promise<void> {
  await writeFile(join(folder, "secrets.yaml"), bundle.reveal(), { mode: 0o600 });
  await pMap(
    [undefined, ...contracts],
    (contract) =>
      runTalosctl(tool, [
        "gen",
        "config",
        castle.name,
        apiEndpoint(castle),
        `--with-secrets=${join(folder, "secrets.yaml")}`,
        `--output=${dirname(locateRole(folder, "worker", contract))}`,
        `--talos-version=${contract ?? configContract(castle.talos.version)}`,
        `--kubernetes-version=${castle.kubernetes.version.replace(/^v/, "")}`,
        "--with-docs=false",
        "--with-examples=false",
      ]),
    { concurrency: availableParallelism() },
  );
}

function listContracts({ nodes }: Castle): readonly string[] {
  return [...new Set(nodes.flatMap(({ adopted }) => adopted?.contract ?? []))];
}

/** The last that generates only the v1alpha1 document. Patches of newer documents are translated: `translatePatch`. */
const NEWEST_CONTRACT_MINOR = 11;

/**
 * The version contract for generated secrets and configurations. Newer Talos versions still accept it, so an upgraded
 * cluster is configured like one that was created at its version.
 */
export function configContract(talos: string): string {
  return minorOf(talos) > NEWEST_CONTRACT_MINOR ? `v1.${NEWEST_CONTRACT_MINOR}` : talos;
}

/** Writes the configurations as NODE.yaml and talosconfig, mode 0600. */
export async function writeConfigs(folder: string, { nodes, talosconfig }: CastleConfigs): Promise<void> {
  const write = (name: string, text: Secret) => writeFileAtomic(join(folder, name), text.reveal());
  const configs = [...nodes].map(([name, config]) => write(`${name}.yaml`, config));
  await Promise.all([write("talosconfig", talosconfig), ...configs]);
}

export interface Rendering {
  readonly tool: Talosctl;
  readonly castle: Castle;
  readonly environment: NodeEnvironment;
  readonly folder: string;
}

async function renderNode(
  { tool, castle, environment, folder }: Rendering,
  node: CastleNode,
  diskKey: Secret | undefined,
): Promise<Secret> {
  const patches = buildPatches(castle, node, environment, diskKey);
  const { stdout: patched, rejections } = await patchRole(tool, folder, node, patches);
  if (rejections.length === 0) {
    const stdout = omitRepeatedExemptions(patched);
    if (isContainer(castle, node) && node.adopted === undefined) return new Secret(stdout);
    // After the user's patches, because it depends on their result.
    const { version, kernelArgs } = castle.talos;
    const documents =
      node.adopted === undefined
        ? splitDocuments(stdout).map((document) =>
            encryptSeparateVolume(
              selectImageArgs(pinInstallDisk(document, getInstallDisk(node)), version),
              castle,
              diskKey,
            ),
          )
        : splitDocuments(setVersions(stdout, castle, node).reveal()).map((document) =>
            kernelArgs.length === 0 ? document : selectImageArgs(document, version),
          );
    const isAdded = node.metal !== undefined && node.adopted?.like !== undefined;
    const config = formatDocuments(
      isAdded ? documents.map((one) => pinInstallDisk(one, getInstallDisk(node))) : documents,
    );
    return node.adopted?.isSuccessor ? stateHostname(config, node) : config;
  }
  const reasons = rejections.map((reason) => hidePatchValues(reason, patches));
  throw new CastleError("talos/render-failed", {
    message: `talosctl cannot apply the patches of ${node.name}: ${reasons.join("; ")}`,
    hint: "castle validate shows the line of the patch",
  });
}

/**
 * Lists each of PodSecurity's exemptions once. Talos exempts kube-system and appends the lists of patches, and the API
 * server exits on a duplicate. A configuration without one keeps its bytes.
 */
function omitRepeatedExemptions(config: string): string {
  if (!config.includes("PodSecurity")) return config;
  const documents = splitDocuments(config);
  const plugins = documents
    .flatMap((document) =>
      document["kind"] === "KubeAdmissionControlConfig"
        ? document
        : getList(document, "cluster.apiServer.admissionControl"),
    )
    .filter((plugin) => getAt(plugin, "name") === "PodSecurity");
  const repeating = plugins
    .flatMap((plugin) => Object.values(getMapping(plugin, "configuration.exemptions")))
    .filter((list): list is unknown[] => Array.isArray(list) && new Set(list).size < list.length);
  for (const list of repeating) list.splice(0, list.length, ...new Set(list));
  return repeating.length === 0 ? config : formatDocuments(documents).reveal();
}
