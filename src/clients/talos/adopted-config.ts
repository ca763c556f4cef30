import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { Castle, CastleNode, MachinePatch } from "../../spec/castle.ts";
import { getAt, omitAt, setAt } from "../../spec/config-tree.ts";
import { Secret } from "../../support/secret.ts";
import {
  readComponentImages,
  readInstallerImage,
  versionOfImage,
  withComponentImages,
  withInstallerImage,
} from "./component-images.ts";
import { formatDocuments, splitDocuments } from "./config-text.ts";
import { installerImage } from "./install-config.ts";
import { type Talosctl, tryTalosctl, withScratchFolder } from "./talosctl.ts";
/*
 * The configuration of an adopted node is what talosctl generates for its contract, with the patches as they are written.
 * castle adds only what a key of castle.yaml asks for.
 */

/** Sets the versions of castle.yaml, also in images that the patches name. */
export function setVersions(config: string, castle: Castle, node: CastleNode): Secret {
  const retagged = retagComponents(config, castle.kubernetes.version).reveal();
  const hasInstaller = readInstallerImage(config) !== undefined;
  return hasInstaller ? withInstallerImage(retagged, installerImage(castle, node)) : new Secret(retagged);
}

export function retagComponents(config: string, kubernetes: string): Secret {
  const images = Object.entries(readComponentImages(config)).flatMap(([name, image]) => {
    const version = versionOfImage(image) ?? kubernetes;
    if (version === kubernetes) return [];
    return [[name, image.replace(/@.*/, "").replace(`:${version}`, `:${kubernetes}`)] as const];
  });
  return withComponentImages(config, Object.fromEntries(images));
}

/** `talosctl upgrade` leaves the image in the configuration as it is, so it often differs from the running system. */
export function keepInstaller(wanted: Secret, active: string): Secret {
  const image = readInstallerImage(active);
  const isDue = image !== undefined && readInstallerImage(wanted.reveal()) !== undefined;
  return isDue ? withInstallerImage(wanted.reveal(), image) : wanted;
}

/**
 * A configuration as talosctl writes it. Other tools and editors write the same values differently.
 * @throws CastleError talos/render-failed
 */
export function normalizeConfig(tool: Talosctl, config: string): Promise<string> {
  return withScratchFolder(tool, async (folder) => {
    const file = join(folder, "config.yaml");
    await writeFile(file, config, { mode: 0o600 });
    const { stdout, rejections } = await tryTalosctl(tool, [
      "machineconfig",
      "patch",
      file,
      "--patch=machine: {}",
    ]);
    if (rejections.length === 0) return stdout;
    throw new CastleError("talos/render-failed", {
      // The reasons may quote the configuration.
      message: "talosctl cannot read the machine configuration of a node",
      hint: "set talos.version in castle.yaml to the newest version that a node runs",
    });
  });
}

const HOSTNAME = "machine.network.hostname";

export function findHostname(documents: readonly MachinePatch[]): string | undefined {
  return documents
    .map((document) => getAt(document, document["kind"] === "HostnameConfig" ? "hostname" : HOSTNAME))
    .find((name) => typeof name === "string");
}

/** A name that Talos generated, or that came from DHCP or cloud-init, does not survive a wipe or a new machine. */
export function stateHostname(config: Secret, { name, hostname = name }: CastleNode): Secret {
  const documents = splitDocuments(config.reveal());
  if (findHostname(documents) !== undefined) return config;
  const kind = documents.some((document) => document["kind"] === "HostnameConfig")
    ? "HostnameConfig"
    : undefined;
  const state = (document: MachinePatch) =>
    kind === undefined ? setAt(document, HOSTNAME, hostname) : { ...omitAt(document, "auto"), hostname };
  return formatDocuments(
    documents.map((document) => (document["kind"] === kind ? state(document) : document)),
  );
}

/** Keeps the name that `stateHostname` has given to an adopted machine after a wipe. */
export function keepHostname(wanted: Secret, node: CastleNode, active: string): Secret {
  return findHostname(splitDocuments(active)) === undefined ? wanted : stateHostname(wanted, node);
}
