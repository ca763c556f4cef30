import { isOlder, parseVersion } from "../../support/version.ts";
import { talosComponents } from "../../support/versions.ts";
import { getAt, getMapping } from "../config-tree.ts";
import { nearest } from "../nearest.ts";
import { minorOf } from "../versions.ts";
import { checkFlags, PROGRAMS } from "./flags.ts";
import { findLifetime, findSourceRelease, type Gate, listGates } from "./kubernetes-settings.ts";
import type { Component, Mistake, Subject } from "./mistake.ts";
import { listDocuments, readFlags } from "./node-config.ts";

/** The gates that switch all others of a stage. */
const GROUP_GATES = ["AllAlpha", "AllBeta"];

/**
 * The Kubernetes components and the etcd that this node's configuration starts.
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
  const components = Object.entries(PROGRAMS)
    .filter(([name, section]) => name !== "etcd" && isStarted(name, section.split(".")[1]))
    .map(([name, section]) => {
      // castle sets the tags of an adopted node's images.
      const image = node.adopted === undefined ? getAt(config.v1alpha1, `${section}.image`) : undefined;
      const tag = upgraded ?? /:(v1\.\d+\.\d+)/.exec(String(image))?.[1];
      const version = tag ?? castle.kubernetes.version;
      const isVersionAssumed = Boolean(image) && tag === undefined;
      return { ...subject, name, section, version, isVersionAssumed, flags: readFlags(config, section) };
    });
  return node.role === "controlplane" ? [...components, ...findEtcd(subject)] : components;
}

/** Nothing if its version is unknown. */
function findEtcd(subject: Subject): readonly Component[] {
  const { castle, config } = subject;
  const talos = castle.talos.version;
  const [release = "", bundled] =
    Object.entries(talosComponents).find(([known]) => minorOf(known) === minorOf(talos)) ?? [];
  const isOld = isOlder(talos, "v1.11");
  const image = getAt(config.v1alpha1, "cluster.etcd.image");
  const tag = image ? /:v?(3\.\d+\.\d+)/.exec(JSON.stringify(image))?.[1] : undefined;
  const usual = isOld ? "v3.5" : bundled?.etcd.version.replace(/\.\d+$/, "");
  const version = image ? tag && `v${tag}` : usual;
  if (version === undefined) return [];
  const isVersionAssumed = !image && !isOld && isOlder(release, talos);
  const section = PROGRAMS.etcd;
  return [
    { ...subject, name: "etcd", section, version, isVersionAssumed, flags: readFlags(config, section) },
  ];
}

/** A component exits at once if it does not know a flag or a feature gate. */
export function checkArguments(component: Component): readonly Mistake[] {
  const owner = component.section.replace(/.*\./, "");
  // etcd has other feature gates.
  const gates = component.name === "etcd" ? [] : checkGates(component);
  return [...checkFlags(component), ...gates].map(({ isCertain = true, ...mistake }) => ({
    ...mistake,
    isCertain,
    message: `${component.name} ${component.version} ${isCertain ? "does" : "may"} not start: ${mistake.message}`,
    words: [owner, ...(mistake.words ?? [])],
  }));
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
