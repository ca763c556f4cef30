import { isOlder, parseVersion } from "../../support/version.ts";
import { nearest } from "../nearest.ts";
import { findLifetime, findSourceRelease, listFlags } from "./kubernetes-settings.ts";
import type { Component, Mistake } from "./mistake.ts";

/** With the section of the machine configuration that has their extraArgs. */
export const PROGRAMS = {
  kubelet: "machine.kubelet",
  "kube-apiserver": "cluster.apiServer",
  "kube-controller-manager": "cluster.controllerManager",
  "kube-scheduler": "cluster.scheduler",
  "kube-proxy": "cluster.proxy",
  etcd: "cluster.etcd",
};

export function checkFlags(component: Component): readonly Mistake[] {
  const { name, version, flags, isVersionAssumed } = component;
  if (flags.size === 0) return [];
  const minor = parseVersion(version)?.minor ?? 0;
  const source = findSourceRelease(minor, name);
  const known = listFlags(name, minor);
  return [...flags.keys()].flatMap((key) => {
    // Talos passes --KEY=VALUE, so a key may hold the start of the value.
    const flag = key.replace(/=.*/s, "");
    const found = { id: "component-flag", words: ["extraArgs", flag] };
    if (known.includes(flag)) return [];
    if (/^-|[A-Z_\s]/.test(flag)) return { ...found, ...explainSpelling(flag) };
    if (source === undefined) return [];
    // A later patch release may have got the flag with a fix.
    const isCertain = !isVersionAssumed && !isOlder(source, version);
    return { ...found, isCertain, ...explainUnknown(component, flag, known) };
  });
}

function explainSpelling(flag: string) {
  const [word = ""] = flag.trim().split(/\s/);
  const meant = word.replaceAll(/(?<=[a-z])(?=[A-Z])|_/g, "-").replace(/^-+/, "");
  return {
    message: `${word === flag ? flag : `${word} with a space`} is not the name of a flag`,
    hint: `extraArgs takes flags in lower case, with dashes only between the words, such as ${meant.toLowerCase()}`,
  };
}

function explainUnknown(
  { name, version, isVersionAssumed }: Component,
  flag: string,
  known: readonly string[],
) {
  const minor = parseVersion(version)?.minor ?? 0;
  const product = name === "etcd" ? "etcd 3" : "Kubernetes 1";
  const lifetime = findLifetime(name === "etcd" ? "etcdFlags" : "flags", `${name} ${flag}`);
  if (lifetime !== undefined && lifetime.removed <= minor) {
    const successor = flag.replace(/^experimental-/, "");
    const other = name === "etcd" ? "remove it, or set the feature gate that replaces it" : "remove it";
    return {
      message: `${product}.${lifetime.removed} removed the flag --${flag}`,
      hint: known.includes(successor) ? `rename it to ${successor}` : other,
      isCertain: name === "etcd" || !isVersionAssumed,
      // Talos selects etcd's version.
      ...(name !== "etcd" && { removed: `--${flag}` }),
    };
  }
  if (lifetime !== undefined)
    return {
      message: `the flag --${flag} needs ${product}.${lifetime.added} or newer`,
      hint: "remove it, and add it again after castle upgrade",
    };
  const meant = nearest(flag, known);
  const owners = Object.entries(PROGRAMS)
    .filter(([other]) => findLifetime(other === "etcd" ? "etcdFlags" : "flags", `${other} ${flag}`))
    .map(([other, section]) => `${other} (${section}.extraArgs)`);
  const spelling = meant === undefined ? "check its spelling, or remove it" : `did you mean ${meant}?`;
  return {
    message: `it has no flag --${flag}`,
    hint: owners.length === 0 ? spelling : `this is a flag of ${owners.join(" and ")}`,
  };
}
