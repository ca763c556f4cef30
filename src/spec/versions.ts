import { kubernetesReleases, versions } from "../support/versions.ts";
import { parseVersion } from "../support/version.ts";
import type { Castle } from "./castle.ts";

/** The default versions, with which castle is built and benchmarked. */
export const DEFAULT_TALOS = versions.talos;
export const DEFAULT_KUBERNETES = versions.kubernetes;

export interface Versions {
  /** With the leading v. */
  readonly talos: string;
  readonly kubernetes: string;
}

export const versionPattern = /^v[0-9]{1,3}\.[0-9]{1,3}\.[0-9]{1,3}(?:-[0-9A-Za-z.]+)?$/;

interface KubernetesSpan {
  /** Minor versions of Kubernetes 1, both included. */
  readonly oldest: number;
  readonly newest: number;
}

/**
 * Talos 1.x → the Kubernetes versions that it runs. Source: the Talos table, github.com/siderolabs/talos/pkg/machinery
 * v1.14, package compatibility (MinimumKubernetesVersion and MaximumKubernetesVersion of each talosNNN package); it is
 * what `talosctl upgrade-k8s` checks against, and the same as the support matrix of the documentation.
 */
export const kubernetesOfTalos: ReadonlyMap<number, KubernetesSpan> = new Map([
  [9, { oldest: 27, newest: 32 }],
  [10, { oldest: 28, newest: 33 }],
  [11, { oldest: 29, newest: 34 }],
  [12, { oldest: 30, newest: 35 }],
  [13, { oldest: 31, newest: 36 }],
  [14, { oldest: 32, newest: 37 }],
]);

/** The Kubernetes version if castle.yaml sets only Talos: the newest default that this Talos supports. */
export function defaultKubernetes(talos: string): string {
  const fitting = kubernetesReleases.filter((kubernetes) => runsKubernetes(talos, kubernetes));
  return (
    fitting.at(-1) ?? (minorOf(talos) > minorOf(DEFAULT_TALOS) ? DEFAULT_KUBERNETES : kubernetesReleases[0])
  );
}

/** Whether this Talos runs this Kubernetes. After the end of the table, each release is assumed to move the span by one. */
export function runsKubernetes(talos: string, kubernetes: string): boolean {
  const ahead = Math.max(0, minorOf(talos) - minorOf(DEFAULT_TALOS));
  const span = kubernetesOfTalos.get(minorOf(talos) - ahead);
  const minor = minorOf(kubernetes) - ahead;
  return span !== undefined && minor >= span.oldest && minor <= span.newest;
}

/** Major and minor of v1.34.4; undefined when the text is not a version. */
export function majorMinor(version: string): { readonly major: number; readonly minor: number } | undefined {
  return versionPattern.test(version) ? parseVersion(version) : undefined;
}

/** The minor version of a valid 1.x version: 34 of v1.34.4. */
export function minorOf(version: string): number {
  return majorMinor(version)?.minor ?? 0;
}

/** The same cluster with different versions, regardless of castle.yaml. */
export function withVersions(castle: Castle, { talos, kubernetes }: Partial<Versions>): Castle {
  return {
    ...castle,
    talos: { ...castle.talos, version: talos ?? castle.talos.version },
    kubernetes: { version: kubernetes ?? castle.kubernetes.version },
  };
}
