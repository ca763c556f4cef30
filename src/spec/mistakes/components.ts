import { parseVersion } from "../../support/version.ts";
import { getAt, getMapping } from "../config-tree.ts";
import { nearest } from "../nearest.ts";
import { minorOf } from "../versions.ts";
import { findLifetime, findSourceRelease, type Gate, listGates } from "./kubernetes-settings.ts";
import type { Mistake, Subject } from "./mistake.ts";
import { listDocuments, readFlags } from "./node-config.ts";

const SECTIONS = {
  kubelet: "machine.kubelet",
  "kube-apiserver": "cluster.apiServer",
  "kube-controller-manager": "cluster.controllerManager",
  "kube-scheduler": "cluster.scheduler",
  "kube-proxy": "cluster.proxy",
};

/** With the minor version that removed them. Source: the commands' options in k8s.io/kubernetes. */
const REMOVED_FLAGS: readonly (readonly [string, RegExp, number])[] = [
  ["kube-apiserver", /^cloud-(?:config|provider)$/, 33],
  ["kubelet", /^cloud-config$/, 34],
  ["kubelet", /^pod-infra-container-image$/, 35],
  ["kubelet", /^(?:application-metrics-count-limit|(?:boot|machine)-id-file|container-hints)$/, 37],
  ["kubelet", /^(?:containerd(?:-namespace)?|enable-load-reader|event-storage-(?:age|event)-limit)$/, 37],
  ["kubelet", /^(?:global-housekeeping-interval|log-cadvisor-usage|storage-driver-.+)$/, 37],
];

/** The gates that switch all others of a stage. */
const GROUP_GATES = ["AllAlpha", "AllBeta"];

export interface Component extends Subject {
  readonly name: string;
  readonly section: string;
  readonly version: string;
  readonly flags: ReadonlyMap<string, string>;
}

/**
 * The Kubernetes components that this node's configuration starts.
 * @param upgraded the version to which an upgrade sets their images
 */
export function listComponents(subject: Subject, upgraded?: string): readonly Component[] {
  const { castle, node, config } = subject;
  const isStarted = (name: string, key = "") =>
    name === "kubelet" ||
    (node.role === "controlplane" &&
      (name === "kube-proxy"
        ? castle.network.kubeProxy
        : getAt(config.v1alpha1, `machine.controlPlane.${key}.disabled`) !== true));
  return Object.entries(SECTIONS)
    .filter(([name, section]) => isStarted(name, section.split(".")[1]))
    .map(([name, section]) => {
      // castle sets the tags of an adopted node's images.
      const image = node.adopted === undefined ? getAt(config.v1alpha1, `${section}.image`) : undefined;
      const version = upgraded ?? /:(v1\.\d+\.\d+)/.exec(String(image))?.[1] ?? castle.kubernetes.version;
      return { ...subject, name, section, version, flags: readFlags(config, section) };
    });
}

/** A component exits at once if it does not know a flag or a feature gate. */
export function checkArguments(component: Component): readonly Mistake[] {
  const owner = component.section.replace(/.*\./, "");
  return [...checkFlags(component), ...checkGates(component)].map((mistake) => ({
    isCertain: true,
    ...mistake,
    message: `${component.name} ${component.version} does not start: ${mistake.message}`,
    words: [owner, ...(mistake.words ?? [])],
  }));
}

function checkFlags({ name, version, flags }: Component): readonly Mistake[] {
  return [...flags.keys()].flatMap((flag) => {
    const found = { id: "component-flag", words: ["extraArgs", flag] };
    const [, , removed = Infinity] =
      REMOVED_FLAGS.find(([of, names]) => of === name && names.test(flag)) ?? [];
    if (removed <= minorOf(version))
      return {
        ...found,
        message: `Kubernetes 1.${removed} removed the flag --${flag}`,
        hint: "remove it",
        removed: `--${flag}`,
      };
    if (!/^-|[A-Z]/.test(flag)) return [];
    const meant = flag.replaceAll(/(?<=[a-z])(?=[A-Z])/g, "-").replace(/^-+/, "");
    const hint = `extraArgs takes flags in lower case and without leading dashes, such as ${meant.toLowerCase()}`;
    return { ...found, message: `${flag} is not the name of a flag`, hint };
  });
}

/** An undefined value is not a boolean. Flags take precedence over the configuration file. */
function readGates({ name, config, flags }: Component): ReadonlyMap<string, boolean | undefined> {
  const [proxy] = listDocuments(config, "KubeProxyConfig");
  const configured = {
    ...(name === "kubelet" && getMapping(config.v1alpha1, "machine.kubelet.extraConfig.featureGates")),
    ...(name === "kube-proxy" && getMapping(proxy, "config.featureGates")),
  };
  const gates = new Map<string, boolean | undefined>();
  for (const [gate, value] of Object.entries(configured))
    if (typeof value === "boolean") gates.set(gate, value);
  for (const pair of flags.get("feature-gates")?.split(",") ?? []) {
    const [gate = "", ...rest] = pair.split("=").map((part) => part.trim());
    const value = rest.join("=");
    const isBoolean = /^(?:[01tTfF]|true|True|TRUE|false|False|FALSE)$/.test(value);
    if (gate !== "") gates.set(gate.replace(/^kube:/, ""), isBoolean ? /^[1t]/i.test(value) : undefined);
  }
  return gates;
}

function checkGates(component: Component): readonly Mistake[] {
  const wanted = readGates(component);
  const minor = minorOf(component.version);
  if (wanted.size === 0 || findSourceRelease(minor) === undefined) return [];
  const gates = listGates(minor);
  // Then other defaults apply.
  const isEmulated = component.flags.has("emulated-version");
  const found = [...wanted].flatMap(([name, value]) => {
    const gate = gates.get(name);
    const mistake = { id: "feature-gate", words: ["gates", name] };
    if (value === undefined) {
      const message = `feature-gates has no true or false for ${component.quote(name)}`;
      return { ...mistake, message, hint: "write feature-gates: One=true,Other=false" };
    }
    if (gate === undefined)
      return GROUP_GATES.includes(name) ? [] : { ...mistake, ...explainUnknown(component, name, gates) };
    if (gate.locked !== true || gate.on === value || isEmulated) return [];
    return { ...mistake, message: `the feature gate ${name} is locked to ${gate.on}`, hint: "remove it" };
  });
  const hasDefaults = !isEmulated && !GROUP_GATES.some((name) => wanted.has(name));
  return found.length === 0 && hasDefaults ? checkDependencies(wanted, gates) : found;
}

function explainUnknown({ version, quote }: Component, name: string, gates: ReadonlyMap<string, Gate>) {
  const lifetime = findLifetime("gates", name);
  const minor = minorOf(version);
  if (lifetime === undefined) {
    const meant = nearest(name, [...gates.keys()]);
    const hint = meant === undefined ? "remove it" : `did you mean ${meant}?`;
    return { message: `${quote(name)} is not a feature gate`, hint };
  }
  if (lifetime.removed <= minor)
    return {
      message: `Kubernetes 1.${lifetime.removed} removed the feature gate ${name}`,
      hint: "remove it",
      removed: `feature gate ${name}`,
    };
  return {
    message: `the feature gate ${name} needs Kubernetes 1.${lifetime.added} or newer`,
    hint: "remove it, and add it again after castle upgrade",
    // A later patch release may have got it with a fix.
    isCertain:
      lifetime.added > minor + 1 ||
      (parseVersion(version)?.patch ?? 0) <= (parseVersion(findSourceRelease(minor) ?? "")?.patch ?? 0),
  };
}

function checkDependencies(
  wanted: ReadonlyMap<string, boolean | undefined>,
  gates: ReadonlyMap<string, Gate>,
): readonly Mistake[] {
  const isOn = (name: string) => wanted.get(name) ?? gates.get(name)?.on;
  const enabled = [...gates].filter(([name]) => isOn(name));
  return [...new Set(enabled.flatMap(([, { needs = [] }]) => needs))]
    .filter((name) => isOn(name) === false)
    .map((off) => {
      const dependents = enabled.filter(([, { needs }]) => needs?.includes(off)).map(([name]) => name);
      return {
        id: "feature-gate",
        message: `the feature gate ${off} is off, but needed by ${dependents.join(", ")}`,
        hint: `set ${off}=true, or turn the others off too`,
        words: ["gates", [off, ...dependents].find((name) => wanted.has(name)) ?? off],
      };
    });
}
