/** The settings that a Kubernetes minor version removes. Components do not start with a removed flag or feature gate. */
export interface Removals {
  readonly featureGates: readonly string[];
  readonly kubeletFlags: readonly string[];
  readonly apiServerFlags: readonly string[];
}

const NONE: Removals = { featureGates: [], kubeletFlags: [], apiServerFlags: [] };

/** By minor version. Source: the Kubernetes changelogs, via the checks of `talosctl upgrade-k8s` (go-kubernetes v0.2.41). */
const removals: ReadonlyMap<number, Partial<Removals>> = new Map([
  [
    33,
    {
      apiServerFlags: ["cloud-config"],
      featureGates: [
        "AppArmor",
        "AppArmorFields",
        "CPUManager",
        "DisableCloudProviders",
        "DisableKubeletCloudCredentialProviders",
        "JobPodFailurePolicy",
        "KubeProxyDrainingTerminatingNodes",
        "PDBUnhealthyPodEvictionPolicy",
        "PersistentVolumeLastPhaseTransitionTime",
        "VolumeCapacityPriority",
      ],
    },
  ],
  [
    34,
    {
      kubeletFlags: ["cloud-config"],
      featureGates: ["DevicePluginCDIDevices", "LegacySidecarContainers", "PodDisruptionConditions"],
    },
  ],
  [
    35,
    {
      kubeletFlags: ["pod-infra-container-image"],
      featureGates: ["SizeMemoryBackedVolumes", "UserNamespacesHostNetworkSupport"],
    },
  ],
  [
    36,
    {
      featureGates: [
        "CSIMigrationPortworx",
        "HonorPVReclaimPolicy",
        "InTreePluginPortworxUnregister",
        "WatchFromStorageWithoutResourceVersion",
      ],
    },
  ],
  [
    37,
    {
      kubeletFlags: [
        "application-metrics-count-limit",
        "boot-id-file",
        "container-hints",
        "containerd",
        "containerd-namespace",
        "enable-load-reader",
        "event-storage-age-limit",
        "event-storage-event-limit",
        "global-housekeeping-interval",
        "log-cadvisor-usage",
        "machine-id-file",
        "storage-driver-user",
        "storage-driver-password",
        "storage-driver-host",
        "storage-driver-db",
        "storage-driver-table",
        "storage-driver-secure",
        "storage-driver-buffer-duration",
      ],
      featureGates: [
        "AnyVolumeDataSource",
        "DeclarativeValidationTakeover",
        "GangScheduling",
        "PreventStaticPodAPIReferences",
        "WorkloadAwarePreemption",
      ],
    },
  ],
]);

/**
 * The flags and feature gates of a component's command line that a minor version no longer supports, as a user would
 * write them in a patch.
 */
export function findRemovedArguments(component: string, args: readonly string[], minor: number): string[] {
  const { featureGates, kubeletFlags, apiServerFlags } = { ...NONE, ...removals.get(minor) };
  const flags = component === "kubelet" ? kubeletFlags : component === "kube-apiserver" ? apiServerFlags : [];
  return args.flatMap((arg) => {
    const [name = "", value = ""] = splitOnce(arg.replace(/^--/, ""));
    if (name !== "feature-gates") return flags.includes(name) ? [`--${name}`] : [];
    const gates = value.split(",").map((gate) => splitOnce(gate)[0] ?? "");
    return gates.filter((gate) => featureGates.includes(gate)).map((gate) => `feature gate ${gate}`);
  });
}

function splitOnce(text: string): readonly string[] {
  const at = text.indexOf("=");
  return at === -1 ? [text] : [text.slice(0, at), text.slice(at + 1)];
}
