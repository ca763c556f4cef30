import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import type { Manifest } from "../../formats/backup/contents.ts";
import { describeRequiredKernel, hostKernel, selectLabVersions } from "../../lab/host-kernel.ts";
import { type CastleHome, homeOf } from "../../formats/home/paths.ts";
import type { Castle } from "../../spec/castle.ts";
import { listContainers } from "../../spec/driver.ts";
import type { Spec } from "../../spec/schema.ts";
import { defaultKubernetes, runsKubernetes } from "../../spec/versions.ts";
import type { SpecFile } from "../context/context.ts";

export type RestoredVersions = Pick<Manifest, "talos" | "kubernetes">;

interface VersionSources {
  readonly castle: Castle;
  readonly spec: Spec;
  /** From a backup that is being restored. A restore does not change the Talos version of existing machines. */
  readonly restored?: RestoredVersions | undefined;
}

/**
 * Fills in the versions that castle.yaml does not specify. An existing cluster keeps those that it was created with, until
 * `castle upgrade` writes others into castle.yaml. A new lab gets the newest that the host's kernel can boot.
 */
export async function resolveVersions(
  { castle, spec, restored }: VersionSources,
  folder: string,
  kernel = hostKernel,
): Promise<Pick<SpecFile, "castle" | "versionNotice">> {
  const home = homeOf(folder, castle.name);
  const [talos = restored?.talos, kubernetes] = await Promise.all([
    spec.talos?.version ?? readInstalledTalos(home),
    spec.kubernetes?.version ?? restored?.kubernetes ?? readInstalledKubernetes(home.talos),
  ]);
  const newest = castle.talos.version;
  const bootable = listContainers(castle).length > 0 ? selectLabVersions(kernel).talos : newest;
  const pinned = spec.kubernetes?.version;
  // A pinned Kubernetes may need a Talos that does not boot here. The preflight reports that.
  if (
    talos !== undefined ||
    bootable === newest ||
    (pinned !== undefined && !runsKubernetes(bootable, pinned))
  ) {
    return { castle: setVersions(castle, talos ?? newest, kubernetes) };
  }
  const fits = kubernetes !== undefined && runsKubernetes(bootable, kubernetes);
  const older = setVersions(castle, bootable, fits ? kubernetes : undefined);
  return {
    castle: older,
    versionNotice: `This lab uses Talos ${bootable} and Kubernetes ${older.kubernetes.version}: ${describeRequiredKernel(newest, kernel)}`,
  };
}

function setVersions(castle: Castle, talos: string, kubernetes = defaultKubernetes(talos)): Castle {
  return { ...castle, talos: { ...castle.talos, version: talos }, kubernetes: { version: kubernetes } };
}

/** From the name of the image that the machines' disks were made from, or else from a physical machine's installer. */
async function readInstalledTalos(home: CastleHome): Promise<string | undefined> {
  const state = await readFile(join(home.terraform, "terraform.tfstate"), "utf8").catch(() => "");
  return (
    /\btalos-(v\d+\.\d+\.\d+(?:-[a-z]+\.\d+)?)-[0-9a-f]{12}-/.exec(state)?.[1] ??
    /\/metal-installer[-\w]*\/[0-9a-f]{64}:(v\d+\.\d+\.\d+(?:-[a-z]+\.\d+)?)/.exec(
      await readFirstConfig(home.talos),
    )?.[1]
  );
}

/** From the kubelet's image in a node's configuration. */
async function readInstalledKubernetes(folder: string): Promise<string | undefined> {
  return /\/kubelet:(v\d+\.\d+\.\d+(?:-[0-9A-Za-z.]+)?)/.exec(await readFirstConfig(folder))?.[1];
}

async function readFirstConfig(folder: string): Promise<string> {
  const names = await readdir(folder).catch(() => []);
  const [first] = names.filter((name) => name.endsWith(".yaml")).sort();
  return first === undefined ? "" : readFile(join(folder, first), "utf8").catch(() => "");
}
