import type { Castle } from "../../../spec/castle.ts";
import { listStorageNodes } from "../../../spec/workload-nodes.ts";
import { labels, selector } from "../labels.ts";
import type { Manifest } from "../manifest.ts";
import { exposeField, renderNamespace } from "../objects.ts";
import { restrictedContainer, restrictedPod } from "../pod.ts";
import { COMPONENT, port } from "./names.ts";

const NAME = "node-exporter";
/** A separate namespace: reading a node's network and files needs more than "restricted" allows. */
const namespace = NAME;

const COLLECTORS = [
  "cpu",
  "diskstats",
  "filesystem",
  "loadavg",
  "meminfo",
  "netdev",
  "stat",
  "time",
  "uname",
];
/** Host's folder → where the pod sees it. */
const FOLDERS = { "/proc": "/host/proc", "/sys": "/host/sys", "/": "/host/root" } as const;

/** Runs on every node. Its interface metrics also identify the VIP holder. */
export function nodeExporter(castle: Castle, image: string): Manifest[] {
  const metadata = { name: NAME, namespace, labels: labels(COMPONENT, NAME) };
  return [
    renderNamespace(namespace, metadata.labels, "privileged"),
    {
      apiVersion: "apps/v1",
      kind: "DaemonSet",
      metadata,
      spec: {
        selector: { matchLabels: selector(COMPONENT, NAME) },
        template: { metadata: { labels: labels(COMPONENT, NAME) }, spec: pod(castle, image) },
        // All at once: no client depends on it.
        updateStrategy: { rollingUpdate: { maxUnavailable: "100%" }, type: "RollingUpdate" },
      },
    },
  ];
}

function pod(castle: Castle, image: string) {
  // A data disk may be mounted after the pod has started.
  const propagation = listStorageNodes(castle).length === 0 ? {} : { mountPropagation: "HostToContainer" };
  const mounts = Object.entries(FOLDERS).map(([path, mountPath], index) => ({
    path,
    mountPath,
    name: `host-${index}`,
  }));
  return {
    automountServiceAccountToken: false,
    containers: [
      {
        name: NAME,
        image,
        args: [
          `--web.listen-address=$(HOST_ADDRESS):${port.node}`,
          `--path.procfs=${FOLDERS["/proc"]}`,
          `--path.sysfs=${FOLDERS["/sys"]}`,
          `--path.rootfs=${FOLDERS["/"]}`,
          "--collector.disable-defaults",
          ...COLLECTORS.map((name) => `--collector.${name}`),
          "--collector.netdev.address-info",
          "--collector.netdev.device-exclude=^(lo|veth.*|cni.*|flannel.*|lxc.*|cilium.*|cali.*)$",
          "--collector.filesystem.fs-types-exclude=^(autofs|bpf|cgroup2?|debugfs|devpts|devtmpfs|fuse.*|mqueue|nsfs|overlay|proc|pstore|ramfs|securityfs|sysfs|tmpfs|tracefs)$",
          "--collector.filesystem.mount-points-exclude=^/(dev|proc|run|sys|var/(lib/(containerd|kubelet)|run)/.+)($|/)",
        ],
        env: [exposeField("HOST_ADDRESS", "status.hostIP")],
        ports: [{ name: "http", containerPort: port.node, protocol: "TCP" }],
        readinessProbe: { httpGet: { path: "/", port: "http" }, periodSeconds: 2 },
        resources: { limits: { memory: "128Mi" }, requests: { cpu: "10m", memory: "16Mi" } },
        securityContext: restrictedContainer,
        volumeMounts: mounts.map(({ name, path, mountPath }) => ({
          name,
          mountPath,
          readOnly: true,
          ...(path === "/" ? propagation : {}),
        })),
      },
    ],
    hostNetwork: true,
    // The host's mounts are those of its first process.
    hostPID: true,
    securityContext: restrictedPod,
    tolerations: [{ operator: "Exists" }],
    volumes: mounts.map(({ name, path }) => ({ name, hostPath: { path } })),
  };
}
