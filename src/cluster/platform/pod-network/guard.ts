import { parseAllDocuments } from "yaml";
import type { Keys } from "../../../clients/etcd/history.ts";
import { CastleError, type HintedMessage } from "../../../support/errors/castle-error.ts";
import type { Castle, Network } from "../../../spec/castle.ts";
import { CNI_ANNOTATION } from "../../../formats/kubernetes-keys.ts";

/** Why `up` must stop, if it must. @param configs the active machine configurations of control planes */
export function findCniChange(
  { name, network }: Castle,
  configs: readonly string[],
): HintedMessage | undefined {
  const running = configs.flatMap((config) => readCni(config) ?? []);
  if (running.length === 0 || running.includes(network.cni)) return undefined;
  return {
    message: `Cluster ${name} runs with network.cni: ${running[0]}, but castle.yaml specifies ${network.cni}: the pod network of a running cluster cannot be changed`,
    hint: `revert to ${running[0]}; or back up your volumes and run castle rebuild, which wipes all nodes and installs the new network and everything in Git`,
  };
}

function readCni(config: string): Network["cni"] | undefined {
  if (config.includes(`${CNI_ANNOTATION}:`)) return "cilium";
  const documents = parseAllDocuments(config);
  const kinds = new Set(documents.map((document) => document.get("kind")));
  if (kinds.has("KubeFlannelCNIConfig")) return "flannel";
  const main = documents.find((document) => document.hasIn(["cluster", "network"]));
  if (main === undefined) return kinds.has("KubeNetworkConfig") ? "none" : undefined;
  return (main.getIn(["cluster", "network", "cni", "name"]) ?? "flannel") === "flannel" ? "flannel" : "none";
}

/**
 * Checks the keys in etcd, because the backup's castle.yaml may have been edited already.
 * @throws CastleError lifecycle/cni-change
 */
export function assertBackupCni({ network }: Castle, backup: string, keys: Keys): void {
  const saved = findSavedCni(keys);
  if (saved === undefined || saved === network.cni) return;
  throw new CastleError("lifecycle/cni-change", {
    message: `${backup} was taken with network.cni: ${saved}, but castle.yaml specifies ${network.cni}: a backup contains its pod network`,
    hint: `revert to ${saved} to restore it; castle rebuild wipes the nodes and starts an empty cluster with the new network`,
  });
}

function findSavedCni(keys: Keys): Network["cni"] | undefined {
  const below = (kind: string) => [...keys].filter(([key]) => key.startsWith(`/registry/${kind}/`));
  if (below("minions").some(([, { value }]) => value.includes(CNI_ANNOTATION))) return "cilium";
  if (!keys.has("/registry/daemonsets/kube-system/kube-flannel"))
    return below("daemonsets").length > 0 ? "none" : undefined;
  // A migration by hand may have left the DaemonSet without pods.
  return below("pods/kube-system").some(([key]) => key.includes("/kube-flannel-")) ? "flannel" : undefined;
}
