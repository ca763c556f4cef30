import { isDeepStrictEqual } from "node:util";
import { parseAllDocuments } from "yaml";
import { minorOf } from "../../spec/versions.ts";

/** One setting at which two machine configurations differ. */
export interface ConfigDifference {
  /** For example "machine.kubelet.extraConfig.httpCheckFrequency". */
  readonly path: string;
  /** "(none)" if the setting is absent, "(hidden)" if it might be a secret. */
  readonly from: string;
  readonly to: string;
}

/** Sorted by path. The order of keys and the quoting do not matter. */
export function compareConfigs(active: string, wanted: string): readonly ConfigDifference[] {
  // Talos returns a configuration as it was applied, and to read one takes longer than to fetch it.
  if (active === wanted) return [];
  const [before, after] = [parseDocuments(active), parseDocuments(wanted)];
  return [...new Set([...before.keys(), ...after.keys()])]
    .flatMap((name) =>
      before.has(name) && after.has(name)
        ? compare(before.get(name), after.get(name), name)
        : [describe(before.get(name), after.get(name), name)],
    )
    .sort((one, other) => (one.path < other.path ? -1 : 1));
}

/** By kind and name; the machine's own document has neither. */
function parseDocuments(text: string): ReadonlyMap<string, unknown> {
  return new Map(
    parseAllDocuments(text).map((document) => {
      const content: unknown = document.toJS();
      const { kind, name } = isMapping(content) ? content : {};
      const key = [kind, name].filter((part) => typeof part === "string").join("/");
      return [key, content] as const;
    }),
  );
}

function compare(before: unknown, after: unknown, path: string): readonly ConfigDifference[] {
  if (isDeepStrictEqual(before, after)) return [];
  const [one, other] = [before ?? {}, after ?? {}];
  const inner =
    isMapping(one) && isMapping(other)
      ? Object.keys({ ...one, ...other }).flatMap((key) =>
          compare(one[key], other[key], path === "" ? key : `${path}.${key}`),
        )
      : [];
  return inner.length > 0 ? inner : [describe(before, after, path)];
}

function describe(before: unknown, after: unknown, path: string): ConfigDifference {
  return { path: path || "all of it", from: formatValue(before, path), to: formatValue(after, path) };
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
];
/** Hides a value all the same: by its name, or as a URL with a login or a query. */
const SENSITIVE = /secret|token|passw|key|auth|header|credential|\.env\.|:\/\/[^"]*[@?]/i;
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

function isMapping(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** The settings that a running Talos applies. It accepts others too, but reads them only when it boots. */
const APPLIED_LIVE = [
  /^cluster\.(?!etcd\b)/,
  /^machine\.(acceptedCAs|ca|certSANs|controlPlane|install|kernel|kubelet|logging|network|pods)\b/,
  /^machine\.(node(Annotations|Labels|Taints)|registries\.mirrors|seccompProfiles|sysctls|sysfs|time)\b/,
  /^machine\.features\.(hostDNS|kubePrism|kubernetesTalosAPIAccess)\b/,
  /^(EventSink|ExtensionService|FilesystemTrim|KmsgLog|RegistryMirror|Sysctl|Sysfs|UserVolume|WatchdogTimer)Config\b/,
  /^(Ethernet|Link|NetworkDefaultAction|NetworkRule|Resolver|StaticHost|TimeSync)Config\b/,
];
/** containerd reads logins when it starts. From Talos 1.14 on, it is restarted for them. */
const REGISTRY_ACCESS = /^(machine\.registries|Registry(Auth|TLS)Config)\b/;

/** True for every setting that is not known to take effect at once. @param talos the version that the node runs */
export function needsReboot(path: string, talos: string): boolean {
  if (APPLIED_LIVE.some((pattern) => pattern.test(path))) return false;
  return !REGISTRY_ACCESS.test(path) || minorOf(talos) < 14;
}
