import { isDeepStrictEqual } from "node:util";
import type { Role } from "../../spec/castle.ts";
import { isMapping } from "../../spec/config-tree.ts";
import { minorOf } from "../../spec/versions.ts";
import { indexDocuments } from "../../clients/talos/config-edits.ts";

/** One setting at which two machine configurations differ. */
export interface ConfigDifference {
  /** For example "machine.kubelet.extraConfig.httpCheckFrequency". */
  readonly path: string;
  /** "(none)" if the setting is absent, "(hidden)" if it might be a secret. */
  readonly from: string;
  readonly to: string;
}

interface Change {
  readonly path: string;
  readonly before: unknown;
  readonly after: unknown;
}

/**
 * Sorted by path. The order of keys and the quoting do not matter.
 * @param secrets the values of encrypted patches
 */
export function compareConfigs(
  active: string,
  wanted: string,
  secrets: readonly string[] = [],
): readonly ConfigDifference[] {
  // Talos returns a configuration as it was applied, and parsing one takes longer than fetching it.
  if (active === wanted) return [];
  const [before, after] = [indexDocuments(active), indexDocuments(wanted)];
  return [...new Set([...before.keys(), ...after.keys()])]
    .flatMap((name) =>
      before.has(name) && after.has(name)
        ? compare(before.get(name), after.get(name), name)
        : [{ path: name, before: before.get(name), after: after.get(name) }],
    )
    .map((change) => describe(change, secrets))
    .sort((one, other) => (one.path < other.path ? -1 : 1));
}

function compare(before: unknown, after: unknown, path: string): readonly Change[] {
  if (isDeepStrictEqual(before, after)) return [];
  const [one, other] = [before ?? {}, after ?? {}];
  const inner =
    isMapping(one) && isMapping(other)
      ? Object.keys({ ...one, ...other }).flatMap((key) =>
          compare(one[key], other[key], path === "" ? key : `${path}.${key}`),
        )
      : [];
  return inner.length > 0 ? inner : [{ path, before, after }];
}

function describe({ path, before, after }: Change, secrets: readonly string[]): ConfigDifference {
  // A removed value may have come from an encrypted patch too.
  const isSecret = secrets.some(
    (secret) => after === undefined || JSON.stringify(after).includes(JSON.stringify(secret).slice(1, -1)),
  );
  const format = (value: unknown) =>
    isSecret && value !== undefined ? "(hidden)" : formatValue(value, path);
  return { path: path || "entire configuration", from: format(before), to: format(after) };
}

/** Text is shown only from these settings: any other may hold a secret. */
const PUBLIC = [
  /^machine\.(certSANs|features|install\.(disk|image)|kernel|node(Labels|Taints)|sysctls|sysfs|time)\b/,
  /^machine\.network\.(extraHostEntries|hostname|nameservers|searchDomains)\b/,
  /^machine\.kubelet\.(clusterDNS|extraArgs|extraConfig|extraMounts|image|nodeIP)\b/,
  /^machine\.registries\.mirrors\b/,
  /^cluster\.\w+\.(advertisedSubnets|certSANs|extraArgs|image|resources)\b/,
  /^cluster\.(controlPlane|discovery|network\.(cni\.name|dnsDomain|\w+Subnets))\b/,
  /^(Link|Resolver|Sysctl|Sysfs|TimeSync|WatchdogTimer)Config\b/,
  /^KubeNodeConfig\.(labels|nodeIP|taints)\b|^KubeletConfig\.(clusterDNS|config|extraArgs|image)\b/,
  /^Kube(APIServer|FlannelCNI|Network|Prism|Proxy|TalosAPIAccess)Config\b/,
];
/** Hides a value even there: if its name is sensitive, or it is a URL with a login or a query. */
const SENSITIVE = /secret|token|passw|key|auth|header|credential|\.env\.|"env"|psk|:\/\/[^"]*[@?]/i;
const MAX_VALUE_LENGTH = 200;

function formatValue(value: unknown, path: string): string {
  if (value === undefined) return "(none)";
  if (typeof value === "boolean") return String(value);
  if (path === "machine.files" && Array.isArray(value)) {
    const paths = value.map((file: unknown) => (isMapping(file) ? file["path"] : undefined));
    return `${JSON.stringify(paths)} (content hidden)`;
  }
  const text = JSON.stringify(value);
  if (!PUBLIC.some((pattern) => pattern.test(path)) || SENSITIVE.test(`${path} ${text}`)) return "(hidden)";
  return text.length > MAX_VALUE_LENGTH ? `${text.slice(0, MAX_VALUE_LENGTH)}…` : text;
}

/** The settings that a running Talos applies. It accepts others too, but reads them only when it boots. */
const APPLIED_LIVE = [
  /^cluster\.(?!etcd\b)/,
  /^machine\.(acceptedCAs|ca|certSANs|controlPlane|install|kernel|kubelet|logging|network|pods)\b/,
  /^machine\.(node(Annotations|Labels|Taints)|registries\.mirrors|seccompProfiles|sysctls|sysfs|time)\b/,
  /^machine\.features\.(hostDNS|kubePrism|kubernetesTalosAPIAccess)\b/,
  /^(EventSink|ExtensionService|FilesystemTrim|KmsgLog|RegistryMirror|Sysctl|Sysfs|UserVolume|WatchdogTimer)Config\b/,
  /^(Ethernet|Link|NetworkDefaultAction|NetworkRule|Resolver|StaticHost|TimeSync)Config\b/,
  /^(BlackholeRoute|Bond|Bridge|DHCPv[46]|DummyLink|Layer2VIP|LinkAlias|RoutingRule|VLAN|VRF|Wireguard)Config\b/,
  /^(Discovery\w+|Hostname|KernelModule|Kube\w+|UnattendedInstall)Config\b/,
];
/** containerd reads logins when it starts. From Talos 1.14 on, it is restarted for them. */
const REGISTRY_ACCESS = /^(machine\.registries|Registry(Auth|TLS)Config)\b/;

/** True for every setting that is not known to take effect immediately. @param talos the version that the node runs */
export function needsReboot(path: string, talos: string): boolean {
  if (APPLIED_LIVE.some((pattern) => pattern.test(path))) return false;
  return !REGISTRY_ACCESS.test(path) || minorOf(talos) < 14;
}

/** Talos writes the version of these certificates and keys into each static pod of the control plane. */
const CONTROL_PLANE_SECRETS = [
  /^cluster\.(acceptedCAs|aggregatorCA|apiServer\.certSANs|ca|controlPlane|serviceAccount|\w+EncryptionSecret)\b/,
  /^Kube(AggregatorCA|APIServerCA|Cluster|EtcdEncryption|ServiceAccount)Config\b|^KubeAPIServerConfig\.certExtraSANs\b/,
];

/** The settings that Talos applies by restarting a component of Kubernetes. */
const RESTARTED_FOR = {
  kubelet: [
    /^machine\.(kubelet|network\.hostname)\b|^cluster\.(acceptedCAs|ca|token)\b/,
    /^(Hostname|KubeAPIServerCA|KubeCredentialProvider|Kubelet)Config\b|^KubeNodeConfig\.nodeIP\b/,
  ],
  "kube-apiserver": [
    /^cluster\.apiServer\b|^Kube(AdmissionControl|APIServer|AuditPolicy|Authentication|Authorizer)Config\b/,
    ...CONTROL_PLANE_SECRETS,
  ],
  "kube-controller-manager": [
    /^cluster\.controllerManager\b|^KubeControllerManagerConfig\b/,
    ...CONTROL_PLANE_SECRETS,
  ],
  "kube-scheduler": [/^cluster\.scheduler\b|^KubeSchedulerConfig\b/, ...CONTROL_PLANE_SECRETS],
};

/** The components that restart when a running node applies these settings. */
export function listRestartedComponents(paths: readonly string[], role: Role): readonly string[] {
  return Object.entries(RESTARTED_FOR)
    .filter(([component]) => component === "kubelet" || role === "controlplane")
    .filter(([, patterns]) => patterns.some((pattern) => paths.some((path) => pattern.test(path))))
    .map(([component]) => component);
}
