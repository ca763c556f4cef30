import { isIP } from "node:net";
import type { Castle, CastleNode, MachinePatch, UserPatch } from "./castle.ts";
import { getAt, isDeletion, isMapping, mergeTrees, nestAt, omitAt } from "./config-tree.ts";
import { omitIdentity } from "./node-identity.ts";

// castle generates the v1alpha1 document, and Talos refuses a newer document next to the section that it replaces. So a
// patch of such a document is translated. For fields that v1alpha1 lacks, see src/clients/talos/move-sections.ts.

/** The field's path in v1alpha1, or a function that returns its patch; undefined: v1alpha1 cannot express the value. */
type Target = string | ((value: unknown, name: unknown) => MachinePatch | undefined);

const mapKeys = (section: string, ...keys: readonly string[]) =>
  Object.fromEntries(keys.map((key) => [key, `${section}.${key}`]));
const negate = (path: string) => (value: unknown) =>
  typeof value === "boolean" ? nestAt(path, !value) : undefined;

export const POD_KEYS = ["image", "extraArgs", "env", "resources"] as const;

/** By kind, then by the field's path in the document. */
const TARGETS: Readonly<Record<string, Readonly<Record<string, Target>>>> = {
  DiscoveryIdentityConfig: { clusterID: "cluster.id", clusterSecret: "cluster.secret" },
  HostnameConfig: {
    hostname: "machine.network.hostname",
    auto: (value) => (value === "off" || isDeletion(value) ? {} : undefined),
  },
  KubeAdmissionControlConfig: {
    configuration: (configuration, name) =>
      nestAt("cluster.apiServer.admissionControl", [{ name, configuration }]),
    $patch: ($patch, name) => nestAt("cluster.apiServer.admissionControl", [{ name, $patch }]),
  },
  KubeAPIServerConfig: {
    ...mapKeys("cluster.apiServer", ...POD_KEYS),
    apiPort: "cluster.controlPlane.localAPIServerPort",
    certExtraSANs: "cluster.apiServer.certSANs",
  },
  KubeAuditPolicyConfig: { configuration: "cluster.apiServer.auditPolicy" },
  KubeClusterConfig: { clusterName: "cluster.clusterName", endpoint: "cluster.controlPlane.endpoint" },
  KubeControllerManagerConfig: {
    ...mapKeys("cluster.controllerManager", ...POD_KEYS),
    enabled: negate("machine.controlPlane.controllerManager.disabled"),
  },
  KubeCredentialProviderConfig: { configuration: "machine.kubelet.credentialProviderConfig" },
  KubeletConfig: {
    ...mapKeys("machine.kubelet", "image", "extraArgs", "clusterDNS", "defaultRuntimeSeccompProfileEnabled"),
    config: "machine.kubelet.extraConfig",
  },
  KubeNetworkConfig: mapKeys("cluster.network", "dnsDomain", "podSubnets", "serviceSubnets"),
  KubeNodeConfig: {
    ...mapKeys("machine.kubelet", "skipNodeRegistration", "registerWithFQDN", "nodeIP"),
    labels: "machine.nodeLabels",
    annotations: "machine.nodeAnnotations",
    taints: translateTaints,
  },
  KubePrismConfig: { port: "machine.features.kubePrism.port" },
  KubeProxyConfig: {
    ...mapKeys("cluster.proxy", "image", "mode", "extraArgs"),
    enabled: negate("cluster.proxy.disabled"),
  },
  KubeSchedulerConfig: {
    ...mapKeys("cluster.scheduler", ...POD_KEYS, "config"),
    enabled: negate("machine.controlPlane.scheduler.disabled"),
  },
  ResolverConfig: { nameservers: translateNameservers, hostDNS: "machine.features.hostDNS" },
  UnattendedInstallConfig: {
    "installer.image": "machine.install.image",
    "provisioning.wipe": "machine.install.wipe",
  },
};

/** The documents whose absence turns something off. Without any other, Talos reads the v1alpha1 section. */
const DELETIONS: Readonly<Record<string, MachinePatch>> = {
  "DiscoveryServiceConfig/default": nestAt("cluster.discovery.enabled", false),
  KubeEtcdEncryptionConfig: nestAt("cluster.secretboxEncryptionSecret.$patch", "delete"),
  KubeFlannelCNIConfig: nestAt("cluster.network.cni.name", "none"),
  KubePrismConfig: nestAt("machine.features.kubePrism.enabled", false),
};

/** KIND or KIND/NAME; empty for the v1alpha1 document. */
export function identifyDocument(document: unknown): string {
  return [getAt(document, "kind"), getAt(document, "name")]
    .filter((part) => typeof part === "string")
    .join("/");
}

/** The same patch as one of the v1alpha1 document, followed by what is left of it. Other patches stay as they are. */
export function translatePatch<Patch>(patch: Patch): readonly (Patch | MachinePatch)[] {
  if (!isMapping(patch) || patch["apiVersion"] !== "v1alpha1") return [patch];
  const deletion = isDeletion(patch) ? DELETIONS[identifyDocument(patch)] : undefined;
  if (deletion !== undefined) return [deletion, patch];
  const targets = TARGETS[String(patch["kind"])];
  if (targets === undefined) return [patch];
  let translated: MachinePatch = {};
  let rest: MachinePatch = patch;
  for (const [field, target] of Object.entries(targets)) {
    const value = getAt(patch, field);
    if (value === undefined) continue;
    const part = typeof target === "string" ? nestAt(target, value) : target(value, patch["name"]);
    if (part === undefined) continue;
    translated = mergeTrees(translated, part);
    rest = omitAt(rest, field);
  }
  const isNamed = patch["kind"] === "KubeAdmissionControlConfig";
  const header = new Set(["apiVersion", "kind", ...(isNamed ? ["name"] : [])]);
  return [translated, rest].filter((part) => Object.keys(part).some((key) => !header.has(key)));
}

/** The settings of these documents by their paths in v1alpha1, as far as they have one. */
export function readAsV1alpha1(documents: readonly MachinePatch[]): MachinePatch {
  return documents
    .flatMap(translatePatch)
    .filter(({ kind }) => kind === undefined)
    .reduce(mergeTrees, {});
}

/**
 * The reverse of `translatePatch`, for a configuration that has newer documents.
 * @param kinds of the documents that it has
 */
export function splitPatch(patch: MachinePatch, kinds: ReadonlySet<unknown>): readonly MachinePatch[] {
  let rest = patch;
  const documents = new Map<string, MachinePatch>();
  const move = (from: string, kind: string, convert: (value: unknown) => MachinePatch) => {
    const value = getAt(rest, from);
    if (value === undefined || !kinds.has(kind)) return;
    rest = omitAt(rest, from);
    documents.set(kind, mergeTrees(documents.get(kind) ?? { apiVersion: "v1alpha1", kind }, convert(value)));
  };
  for (const [kind, targets] of Object.entries(TARGETS))
    for (const [field, target] of Object.entries(targets))
      if (typeof target === "string") move(target, kind, (value) => nestAt(field, value));
  move("cluster.allowSchedulingOnControlPlanes", "KubeNodeConfig", () => ({
    taints: { "node-role.kubernetes.io/control-plane": { $patch: "delete" } },
  }));
  move("machine.network.nameservers", "ResolverConfig", (servers) => ({
    nameservers: [servers].flat().map((address) => ({ address })),
  }));
  move("machine.features.kubernetesTalosAPIAccess", "KubeTalosAPIAccessConfig", (access) =>
    isMapping(access) ? omitAt(access, "enabled") : {},
  );
  return [rest, ...documents.values()].filter((part) => Object.keys(part).length > 0);
}

/** In the order in which they apply. */
export function listUserPatches({ talos }: Castle, node: CastleNode): readonly UserPatch[] {
  const shared =
    node.adopted?.like === undefined
      ? talos.patches
      : talos.patches.map((patch) => omitIdentity(patch, node));
  return [...(node.adopted?.patches ?? []), ...shared, ...node.patches];
}

/** Keeps the order, except that deleting a v1alpha1 section does not delete what an earlier document has set. */
export function translatePatches(patches: readonly UserPatch[]): readonly UserPatch["content"][] {
  return patches
    .flatMap(({ content }, index) =>
      translatePatch(content).map((part) => {
        const isTranslated = part !== content && getAt(part, "kind") === undefined;
        const deletion = isTranslated
          ? patches.findLastIndex((other) => deletesPartOf(other.content, part))
          : -1;
        return { part, position: Math.max(index, deletion + 0.5) };
      }),
    )
    .toSorted((one, other) => one.position - other.position)
    .map(({ part }) => part);
}

function deletesPartOf(patch: unknown, tree: unknown): boolean {
  if (!isMapping(patch) || !isMapping(tree)) return false;
  return Object.keys(tree).some((key) => isDeletion(patch[key]) || deletesPartOf(patch[key], tree[key]));
}

/** v1alpha1 has a switch for the taint of control planes. */
function translateTaints(taints: unknown): MachinePatch | undefined {
  if (!isMapping(taints)) return undefined;
  const { "node-role.kubernetes.io/control-plane": own, ...others } = taints;
  if (!isDeletion(taints) && !isDeletion(own)) return nestAt("machine.nodeTaints", taints);
  return { machine: { nodeTaints: others }, cluster: { allowSchedulingOnControlPlanes: true } };
}

/** v1alpha1 has no encrypted DNS. */
function translateNameservers(servers: unknown): MachinePatch | undefined {
  const path = "machine.network.nameservers";
  if (isDeletion(servers)) return nestAt(path, servers);
  if (!Array.isArray(servers)) return undefined;
  const plain = servers.filter(isMapping).filter((server) => Object.keys(server).join() === "address");
  const addresses = plain.map(({ address }) => address).filter((address) => isIP(String(address)) !== 0);
  return addresses.length === servers.length ? nestAt(path, addresses) : undefined;
}
