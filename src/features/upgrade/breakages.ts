import { minorOf } from "../../spec/versions.ts";
import type { Product } from "./releases.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import type { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { getAt } from "../../spec/config-tree.ts";
import { activeConfig } from "../../clients/talos/active-config.ts";
import { keepVolumesExecutable, splitDocuments } from "../../clients/talos/config-text.ts";
import { NOEXEC_MINOR } from "../../clients/talos/volumes.ts";
import type { UpgradeStep } from "./path.ts";

/**
 * Known breaking changes of each minor version, shown before the upgrade. Those that castle can detect are preflight
 * checks instead. Sources: the release notes and upgrade guides of Talos, and the Kubernetes changelogs.
 */
const knownBreakages: Readonly<Record<Product, ReadonlyMap<number, readonly string[]>>> = {
  talos: new Map([
    [
      12,
      [
        "the API server offers fewer TLS cipher suites: old clients need cluster.apiServer.extraArgs.tls-cipher-suites",
      ],
    ],
    [13, ["NVIDIA GPUs: uninstall nvidia-device-plugin and delete the RuntimeClass nvidia before this step"]],
    [
      14,
      [
        "etcd and the API server support only TLS 1.3: older clients can no longer connect",
        "FlexVolume drivers are no longer discovered",
      ],
    ],
  ]),
  kubernetes: new Map([
    [35, ["kubelets refuse to start on cgroup v1, unless their configuration has failCgroupV1: false"]],
    [36, ["pods with a gitRepo volume are no longer started: clone in an init container instead"]],
  ]),
};

export function findKnownBreakages(product: Product, to: string): readonly string[] {
  return knownBreakages[product].get(minorOf(to)) ?? [];
}

const MOUNTED_VOLUMES: ReadonlySet<unknown> = new Set([
  "UserVolumeConfig",
  "ExistingVolumeConfig",
  "ExternalVolumeConfig",
]);

/** A warning for each of the user's volumes from which programs no longer start after these steps. */
export async function findNoexecVolumes(
  { castle, signal }: Pick<CastleRun, "castle" | "signal">,
  clients: NodeClients,
  steps: readonly UpgradeStep[],
): Promise<readonly { readonly message: string; readonly hint: string }[]> {
  const step = steps.find(
    ({ product, from, to }) =>
      product === "talos" && minorOf(to) >= NOEXEC_MINOR && from.some((one) => minorOf(one) < NOEXEC_MINOR),
  );
  if (step === undefined) return [];
  const volumes = new Map<string, readonly string[]>();
  for (const node of castle.nodes.filter(({ name }) => step.nodes.includes(name))) {
    const config = await activeConfig(await clients.trusted(node), { signal });
    for (const document of splitDocuments(config ?? "")) {
      const isExecutable = getAt(keepVolumesExecutable(document, step.to), "mount.secure") === false;
      if (isExecutable || !MOUNTED_VOLUMES.has(document["kind"])) continue;
      const volume = [document["kind"], document["name"]].map(String).join(" ");
      volumes.set(volume, [...(volumes.get(volume) ?? []), node.name]);
    }
  }
  return [...volumes].map(([volume, nodes]) => ({
    message: `Talos 1.${NOEXEC_MINOR} mounts ${volume} on ${nodes.join(", ")} with noexec, so programs that are stored there no longer start`,
    hint: "to allow them, add mount: { secure: false } to that document once the nodes run Talos 1.13, then: castle up",
  }));
}
