import { posix } from "node:path";
import { listStrings, selectValues } from "../../manifests/read/objects/fields.ts";

/** What a well-known chart needs with its default values. It holds even if the chart cannot be rendered. */
interface ChartNeeds {
  /** Why its pods violate the Pod Security level `baseline`. */
  readonly reason: string;
  /** The value that turns those pods off. */
  readonly switch?: string;
  /** Talos system extensions. */
  readonly extensions?: readonly string[];
}

const ISCSI = "siderolabs/iscsi-tools";
const CSI_DRIVER = { reason: "its CSI node plugin is privileged" };
const NODE_EXPORTER = "node-exporter uses the host's network and paths";

const CHARTS = new Map<string, ChartNeeds>([
  ["ceph-csi-cephfs", CSI_DRIVER],
  ["ceph-csi-rbd", CSI_DRIVER],
  ["cilium", { reason: "its agent uses the host's network and paths", switch: "agent" }],
  ["csi-driver-nfs", CSI_DRIVER],
  ["csi-driver-smb", CSI_DRIVER],
  ["democratic-csi", { ...CSI_DRIVER, switch: "node.enabled" }],
  ["kube-prometheus-stack", { reason: NODE_EXPORTER, switch: "nodeExporter.enabled" }],
  ["kube-vip", { reason: "it uses the host's network" }],
  ["longhorn", { reason: "its manager is privileged", extensions: [ISCSI, "siderolabs/util-linux-tools"] }],
  ["metallb", { reason: "its speaker uses the host's network", switch: "speaker.enabled" }],
  ["node-feature-discovery", { reason: "its worker mounts host paths", switch: "worker.enable" }],
  ["nvidia-device-plugin", { reason: "it mounts host paths" }],
  ["prometheus-node-exporter", { reason: NODE_EXPORTER, switch: "hostNetwork" }],
  ["proxmox-csi-plugin", CSI_DRIVER],
  ["rook-ceph-cluster", { reason: "Ceph's pods are privileged" }],
  ["spegel", { reason: "it mounts containerd's socket" }],
  ["synology-csi", { ...CSI_DRIVER, extensions: [ISCSI] }],
  ["tigera-operator", { reason: "it uses the host's network" }],
]);

/** @param chart its name, path or URL */
export function findChartNeeds(chart: string, values?: unknown): ChartNeeds | undefined {
  const needs = CHARTS.get(posix.basename(chart));
  if (needs?.switch !== undefined && selectValues(values, needs.switch).includes(false)) return undefined;
  const movesPods = listStrings(values).some(
    ({ path, text }) => path.endsWith("namespaceOverride") && text !== "",
  );
  return movesPods ? undefined : needs;
}
