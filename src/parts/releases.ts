import { minorOf, runsKubernetes, type Versions } from "../spec/versions.ts";
import {
  kubernetesReleases,
  type KubernetesRelease,
  talosComponents,
  type TalosRelease,
} from "../support/versions.ts";
import type { LabReleases } from "./catalogue.ts";

export const talosReleases = Object.keys(talosComponents).filter(isTalosRelease);

function isTalosRelease(version: string): version is TalosRelease {
  return version in talosComponents;
}

/** Every pair that a cluster can run. */
export function listReleases(): readonly LabReleases[] {
  return talosReleases.flatMap((talos) =>
    kubernetesReleases.flatMap((kubernetes) =>
      runsKubernetes(talos, kubernetes) ? [{ talos, kubernetes }] : [],
    ),
  );
}

/**
 * The releases that match these versions. Proxmox clusters can run any version, and get the same or next available
 * minor.
 */
export function findReleases({ talos, kubernetes }: Versions): LabReleases {
  return {
    talos: findRelease(talosReleases, talos),
    kubernetes: findRelease<KubernetesRelease>(kubernetesReleases, kubernetes),
  };
}

function findRelease<Release extends string>(releases: readonly Release[], wanted: string): Release {
  const found =
    releases.find((release) => release === wanted) ??
    releases.find((release) => minorOf(release) >= minorOf(wanted)) ??
    releases.at(-1);
  if (found === undefined) throw new Error("there is no release");
  return found;
}
