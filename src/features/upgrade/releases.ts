import { talosReleases } from "../../parts/releases.ts";
import type { Hypervisor } from "../../spec/hypervisor.ts";
import { minorOf, type Versions } from "../../spec/versions.ts";
import { kubernetesReleases } from "../../support/versions.ts";

export type Product = keyof Versions;

/** The release of each minor version that an upgrade installs as an intermediate step. */
export type Releases = Readonly<Record<Product, ReadonlyMap<number, string>>>;

/** Talos 1.12 and newer, and Kubernetes 1.35 and newer, are those that the lab's parts can be built from. */
const proxmoxReleases: Releases = {
  talos: byMinor("v1.10.9", "v1.11.6", "v1.12.6", "v1.13.9", "v1.14.1"),
  kubernetes: byMinor(
    "v1.28.15",
    "v1.29.14",
    "v1.30.14",
    "v1.31.14",
    "v1.32.13",
    "v1.33.10",
    "v1.34.6",
    "v1.35.12",
    "v1.36.8",
    "v1.37.3",
  ),
};

/** A lab has the releases that its parts are built from. */
const labReleases: Releases = {
  talos: byMinor(...talosReleases),
  kubernetes: byMinor(...kubernetesReleases),
};

export function releasesFor({ kind }: Pick<Hypervisor, "kind">): Releases {
  return kind === "lab" ? labReleases : proxmoxReleases;
}

export function newestRelease({ talos, kubernetes }: Releases): Versions {
  return { talos: newest(talos), kubernetes: newest(kubernetes) };
}

function newest(releases: ReadonlyMap<number, string>): string {
  return releases.get(Math.max(...releases.keys())) ?? "";
}

function byMinor(...versions: readonly string[]): ReadonlyMap<number, string> {
  return new Map(versions.map((version) => [minorOf(version), version]));
}
