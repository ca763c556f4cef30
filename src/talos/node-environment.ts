import type { CastleNode } from "../spec/castle.ts";

/**
 * The infrastructure that the nodes' configuration depends on, such as a lab's registry or the install disk on Proxmox.
 * The desired state comes from castle.yaml.
 */
export type NodeEnvironment = RackEnvironment | LabEnvironment;

interface CommonEnvironment {
  /** Endpoints to pull from instead, by registry host, * for all: { "ghcr.io": ["http://192.168.1.1:5000"] }. */
  readonly mirrors: Readonly<Record<string, readonly string[]>>;
  /** The discovery service if castle.yaml sets none; undefined means the public Talos service. */
  readonly discovery?: string;
}

export interface RackEnvironment extends CommonEnvironment {
  readonly mode: "metal";
  readonly install: (node: CastleNode) => {
    /** Where Talos installs itself, for example /dev/sda for the Proxmox scsi0. */
    readonly disk: string;
    /** The installer image with the node's schematic. */
    readonly image: string;
  };
}

export interface LabEnvironment extends CommonEnvironment {
  readonly mode: "container";
  /** Whether the LAN has a time server; if not, booting must not wait for one. */
  readonly timeServer: boolean;
  /**
   * Absolute eviction thresholds. The defaults are percentages, and 15% of the disk that all lab nodes share may exceed
   * its free space.
   */
  readonly evictionHard: Readonly<Record<string, string>>;
}

/** Matches every registry, including those for castle's images and sites. */
const EVERY_REGISTRY = "*";

/** A lab, where one registry stands in for all, and one discovery service of the lab's own. Both are http:// URLs. */
export function labEnvironment({
  registry,
  discovery,
}: {
  readonly registry: string;
  readonly discovery: string;
}): LabEnvironment {
  return {
    mode: "container",
    mirrors: { [EVERY_REGISTRY]: [registry] },
    discovery,
    timeServer: false,
    evictionHard: {
      "imagefs.available": "512Mi",
      "memory.available": "64Mi",
      "nodefs.available": "512Mi",
      "nodefs.inodesFree": "1%",
    },
  };
}

/** A lab has no installers. The image only records the version, and is the same on new and upgraded nodes. */
export function labInstaller(talos: string): string {
  return `installer:${talos}`;
}

/** On Proxmox, scsi0 is /dev/sda, and the Image Factory installer includes the schematic's extensions. */
export function rackEnvironment({
  schematic,
  version,
}: {
  readonly schematic: (node: CastleNode) => string;
  readonly version: string;
}): RackEnvironment {
  return {
    mode: "metal",
    mirrors: {},
    install: (node) => ({
      disk: "/dev/sda",
      image: `factory.talos.dev/nocloud-installer/${schematic(node)}:${version}`,
    }),
  };
}
