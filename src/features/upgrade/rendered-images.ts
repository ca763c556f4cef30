import { CastleError } from "../../support/errors/castle-error.ts";
import {
  type ComponentImages,
  readComponentImages,
  readInstallerImage,
  versionOfImage,
} from "../../clients/talos/component-images.ts";
import { Secret } from "../../support/secret.ts";
import { type CastleConfigs, renderConfigs } from "../../clients/talos/config.ts";
import { installerImage } from "../../clients/talos/install-config.ts";
import { nodeSchematicId, schematicId } from "../../clients/talos/schematic.ts";
import { GUEST_AGENT_SCHEMATIC } from "../../lab/machine/guest-agent.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { getNodeConfig } from "../../cluster/node/identity.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { isContainer } from "../../spec/driver.ts";
import type { Versions } from "../../spec/versions.ts";
import { runWithVersions } from "./versions-edit.ts";

/** The images of every node for one version, by node. */
export type NodeImages = ReadonlyMap<string, ComponentImages>;

/**
 * The images that `castle up` would configure for this version, so that an upgraded cluster has the configuration of a
 * new one, and the user's patches still apply, for example to the registry.
 * @throws CastleError lifecycle/upgrade-blocked if a patch pins another version
 */
export async function renderImages(run: CastleRun, kubernetes: string): Promise<NodeImages> {
  const configs = await renderVersions(run, { kubernetes });
  return new Map(
    run.castle.nodes.map(({ name }) => {
      const images = readComponentImages(getNodeConfig({ configs }, { name }).reveal());
      const pinned = Object.entries(images).find(([, image]) => versionOfImage(image) !== kubernetes);
      if (pinned === undefined) return [name, images];
      throw new CastleError("lifecycle/upgrade-blocked", {
        message: `A patch in castle.yaml gives ${pinned[0]} on ${name} the image ${pinned[1]}, which does not match version ${kubernetes}`,
        hint: "let castle set the tag: remove the image from talos.patches and the node's patches",
      });
    }),
  );
}

/**
 * The image that each node installs this Talos from, by node: with its schematic, and with the user's patches.
 * @throws CastleError lifecycle/upgrade-blocked if a patch pins another version
 */
export async function renderInstallers(run: CastleRun, talos: string): Promise<ReadonlyMap<string, string>> {
  const { castle } = run;
  // The lab reads from this name whether to add the guest agent.
  const nameSystem = (node: CastleNode) => {
    const wanted = nodeSchematicId(castle, node);
    return `installer/${wanted === GUEST_AGENT_SCHEMATIC ? wanted : schematicId([])}:${talos}`;
  };
  const hasInstallers = castle.nodes.some((node) => !isContainer(castle, node));
  const configs = hasInstallers ? await renderVersions(run, { talos }) : undefined;
  return new Map(
    castle.nodes.map((node) => {
      const { name } = node;
      if (configs === undefined || isContainer(castle, node)) return [name, nameSystem(node)];
      if (node.adopted !== undefined) return [name, installerImage(castle, node, talos)];
      const image = readInstallerImage(getNodeConfig({ configs }, { name }).reveal()) ?? "none";
      if (versionOfImage(image) === talos) return [name, image];
      throw new CastleError("lifecycle/upgrade-blocked", {
        message: `${name} would install Talos from ${image}, which is not ${talos}`,
        hint: "let castle set the tag: remove machine.install.image from talos.patches and the node's patches",
      });
    }),
  );
}

/** The configurations of these versions, used only for their images. A preview needs them too, so nothing is saved. */
async function renderVersions(run: CastleRun, versions: Partial<Versions>): Promise<CastleConfigs> {
  const { castle, infrastructure, home, programs, signal, store } = runWithVersions(run, versions);
  const [bundle, diskKey] = await Promise.all([store.get("talos-secrets"), store.get("disk-key")]);
  if (bundle === undefined) {
    throw new CastleError("lifecycle/secrets-lost", {
      message: `${store.description} does not contain the secrets that cluster ${castle.name} was created with`,
      hint: "run castle secrets recover, or restore them from your repository or a backup",
    });
  }
  const tool = { path: programs.talosctl, folder: home.talos, signal };
  // No image depends on the disks' key.
  const secrets = { bundle, diskKey: diskKey ?? new Secret("none") };
  return renderConfigs(tool, castle, infrastructure.nodes, secrets);
}
