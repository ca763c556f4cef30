import { getAt } from "../../spec/config-tree.ts";

const listKinds = (names: string) => names.split(/\s+/).map((name) => `${name}Config`);

const OF_CONTROL_PLANES = listKinds(`KubeAdmissionControl KubeAggregatorCA KubeAPIServer KubeAuditPolicy
  KubeAuthentication KubeAuthorizer KubeControllerManager KubeCoreDNS KubeEtcdEncryption KubeFlannelCNI KubeProxy
  KubeScheduler KubeServiceAccount KubeTalosAPIAccess`);

/** By the minor version of Talos 1 that introduced them. */
const INTRODUCED = {
  10: listKinds("Ethernet PCIDriverRebind UserVolume"),
  11: listKinds("ExistingVolume RawVolume SwapVolume Zswap"),
  12: listKinds(`Bond Bridge DHCPv4 DHCPv6 DummyLink HCloudVIP Hostname Layer2VIP Link LinkAlias OOM RegistryAuth
    RegistryMirror RegistryTLS Resolver StaticHost TimeSync VLAN Wireguard`),
  13: listKinds(
    "BlackholeRoute Environment ExternalVolume ImageVerification KubeSpan RoutingRule TCPProbe VRF",
  ),
  14: [
    ...OF_CONTROL_PLANES,
    ...listKinds(`BGPInstance Container CRIBaseRuntimeSpec CRICustomization DiscoveryIdentity DiscoveryService EtcFile
      FilesystemScrub FilesystemTrim HTTPProbe ImageCache KernelModule KubeAPIServerCA KubeCluster
      KubeCredentialProvider KubeExternalManifest KubeInlineManifest Kubelet KubeNetwork KubeNode KubePrism
      KubeStaticPod LVMLogicalVolume LVMVolumeGroup RAIDArray SecurityProfile Sysctl Sysfs UdevRules UnattendedInstall
      Veth`),
  ],
};

/** Whether Talos refuses this document on a worker. */
export function isForControlPlanes(patch: unknown): boolean {
  return OF_CONTROL_PLANES.includes(String(getAt(patch, "kind")));
}

/** The first minor version of Talos 1 that has this kind; 0 if all have it, or none. */
export function findFirstMinor(kind: string): number {
  return Number(Object.entries(INTRODUCED).find(([, kinds]) => kinds.includes(kind))?.[0] ?? 0);
}
