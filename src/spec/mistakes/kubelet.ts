import type { MachinePatch } from "../castle.ts";
import { getAt, getMapping, isMapping } from "../config-tree.ts";
import { isContainer } from "../driver.ts";
import { nearest } from "../nearest.ts";
import { kubernetesOfTalos, minorOf } from "../versions.ts";
import { findLifetime, findSourceRelease, listKubeletFields } from "./kubernetes-settings.ts";
import type { Component, FieldProblem, Mistake } from "./mistake.ts";

const DURATION = /^[-+]?(?:0|(?:(?:\d+\.?\d*|\.\d+)(?:[nuµμm]?s|m|h))+)$/;
const QUANTITY = /^\+?(?:\d+\.?\d*|\.\d+)(?:[KMGTPE]i|[numkMGTPE]|[eE][-+]?\d+)?$/;
const SIGNAL =
  /^(?:(?:memory|allocatableMemory|pid)\.available|(?:node|image|container)fs\.(?:available|inodesFree))$/;

/** Talos reads 1_000 as a number. */
const isNumber = (value: unknown) => typeof value === "number" || /^\d+(?:_\d+)+$/.test(String(value));

const TYPES: Readonly<Record<string, readonly [string, (value: unknown) => boolean]>> = {
  boolean: ["true or false without quotes", (value) => typeof value === "boolean"],
  integer: ["a whole number without quotes", (value) => isNumber(value) && !String(value).includes(".")],
  number: ["a number without quotes", isNumber],
  string: ["a string; put quotes around a number", (value) => typeof value === "string"],
  duration: [
    "a duration in h, m or s, such as 168h or 1m30s",
    (value) => typeof value === "string" && DURATION.test(value),
  ],
  list: ["a list", Array.isArray],
  map: ["a mapping", isMapping],
  object: ["a mapping", isMapping],
};

const CHOICES = {
  cpuManagerPolicy: ["none", "static"],
  memoryManagerPolicy: ["None", "Static"],
  topologyManagerPolicy: ["none", "best-effort", "restricted", "single-numa-node"],
  topologyManagerScope: ["container", "pod"],
  hairpinMode: ["none", "hairpin-veth", "promiscuous-bridge"],
};

/** The Talos validator does not look into extraConfig. The node decodes it strictly, and the kubelet checks the values. */
export function checkKubeletConfig(kubelet: Component): readonly Mistake[] {
  const settings = getMapping(kubelet.config.v1alpha1, "machine.kubelet.extraConfig");
  // Talos decodes it with the types of the newest Kubernetes that it runs.
  const decoder = kubernetesOfTalos.get(minorOf(kubelet.castle.talos.version))?.newest ?? 0;
  if (Object.keys(settings).length === 0 || findSourceRelease(decoder) === undefined) return [];
  const undecodable = checkFields(settings, listKubeletFields(decoder));
  const problems = undecodable.length > 0 ? undecodable : checkValues(settings, kubelet);
  const errors = problems.map(({ keys, text, hint = "correct it, or remove it" }) => ({
    id: "kubelet-config",
    message: `the kubelet does not start: ${keys.join(".")} ${text}`,
    hint,
    isCertain: true,
    words: ["kubelet", ...keys],
  }));
  return errors.length > 0 ? errors : findIgnoredFields(settings, kubelet);
}

function checkFields(settings: MachinePatch, fields: ReadonlyMap<string, string>): readonly FieldProblem[] {
  const check = (value: unknown, path: string, keys: readonly string[]): readonly FieldProblem[] => {
    const type = path === "" ? "object" : fields.get(path);
    if (type === undefined) return [explainUnknown(path, keys, fields)];
    const [expected, fits] = TYPES[type] ?? [];
    if (value === null || fits === undefined) return [];
    if (!fits(value)) return [{ keys, text: `must be ${expected}` }];
    if (typeof value !== "object") return [];
    return Object.entries(value).flatMap(([key, child]) =>
      check(child, `${path}.${type === "object" ? key : "*"}`.replace(/^\./, ""), [...keys, key]),
    );
  };
  // The Talos validator rejects these two.
  const { apiVersion: _version, kind: _kind, ...others } = settings;
  return check(others, "", []);
}

function explainUnknown(
  path: string,
  keys: readonly string[],
  fields: ReadonlyMap<string, string>,
): FieldProblem {
  const added = findLifetime("kubelet", path)?.added;
  if (added !== undefined) {
    const hint = "remove it, and add it again after castle upgrade";
    return { keys, text: `is a field of Kubernetes 1.${added}, which this Talos does not know`, hint };
  }
  const meant = nearest(path.replaceAll(/[-_]/g, ""), [...fields.keys()]);
  const hint = meant === undefined ? "check its spelling and indentation" : `did you mean ${meant}?`;
  return { keys, text: "is not a field of its configuration", hint };
}

function findIgnoredFields(settings: MachinePatch, { version }: Component): readonly Mistake[] {
  return Object.keys(settings).flatMap((field) => {
    const added = findLifetime("kubelet", field)?.added ?? 0;
    if (added <= minorOf(version)) return [];
    return {
      id: "kubelet-field-ignored",
      message: `kubelet ${version} ignores ${field}, which needs Kubernetes 1.${added} or newer`,
      hint: "remove it, or run castle upgrade",
      words: ["kubelet", field],
    };
  });
}

function checkValues(settings: MachinePatch, kubelet: Component): readonly FieldProblem[] {
  const flags = [...kubelet.flags.keys()].map((flag) => flag.replaceAll("-", ""));
  const choices = Object.entries(CHOICES)
    .filter(([field, words]) => !["", ...words].some((word) => word === (settings[field] ?? "")))
    .map(([field, words]) => ({ keys: [field], text: `must be one of ${words.join(", ")}` }));
  return [...choices, ...checkAmounts(settings), ...checkPairs(settings, kubelet)].filter(
    // A flag replaces the field that it is named after.
    ({ keys: [field = ""] }) =>
      !flags.some((flag) => field.toLowerCase().startsWith(flag) && flag.length > 1),
  );
}

function checkAmounts(settings: MachinePatch): readonly FieldProblem[] {
  const listEntries = (...fields: readonly string[]) =>
    fields.flatMap((field) =>
      Object.entries(getMapping(settings, field)).map(([key, value]) => ({ field, key, value })),
    );
  return [
    ...checkQuantity(["containerLogMaxSize"], settings["containerLogMaxSize"] || undefined),
    ...listEntries("systemReserved", "kubeReserved").flatMap(({ field, key, value }) =>
      /^(?:cpu|memory|ephemeral-storage|pid)$/.test(key)
        ? checkQuantity([field, key], value)
        : { keys: [field, key], text: "is not one of cpu, memory, ephemeral-storage, pid" },
    ),
    ...listEntries("evictionHard", "evictionSoft").flatMap(({ field, key, value }) => {
      const keys = [field, key];
      if (!SIGNAL.test(key)) return { keys, text: "is not an eviction signal, such as memory.available" };
      if (/^(?:0|100)%$/.test(String(value))) return [];
      if (field === "evictionSoft" && !Object.hasOwn(getMapping(settings, "evictionSoftGracePeriod"), key))
        return { keys, text: "has no entry in evictionSoftGracePeriod", hint: "add one, such as 1m30s" };
      return /^[\d.]+%$/.test(String(value)) ? [] : checkQuantity(keys, value);
    }),
  ];
}

function checkQuantity(keys: readonly string[], value: unknown): readonly FieldProblem[] {
  if (typeof value !== "string" || QUANTITY.test(value)) return [];
  return [{ keys, text: "must be a quantity, such as 500m, 512Mi or 2Gi" }];
}

/** Fields whose limit is another field, of which users often set only one. */
function checkPairs(settings: MachinePatch, { castle, node, flags }: Component): readonly FieldProblem[] {
  const usualHigh = isContainer(castle, node) ? 100 : 85;
  const {
    imageGCHighThresholdPercent: high = usualHigh,
    imageGCLowThresholdPercent: low = 80,
    shutdownGracePeriod: all = "30s",
    shutdownGracePeriodCriticalPods: critical = "10s",
  } = settings;
  const pickSet = (one: string, other: string) => [Object.hasOwn(settings, one) ? one : other];
  const hasImageFlags = flags.has("image-gc-high-threshold") || flags.has("image-gc-low-threshold");
  return [
    !hasImageFlags &&
      Number(low ?? 80) >= Number(high ?? usualHigh) && {
        keys: pickSet("imageGCLowThresholdPercent", "imageGCHighThresholdPercent"),
        text: "leaves the low threshold at or above the high one",
        hint: `set imageGCLowThresholdPercent (default: 80) below imageGCHighThresholdPercent (default: ${usualHigh})`,
      },
    toSeconds(critical) > toSeconds(all) && {
      keys: pickSet("shutdownGracePeriodCriticalPods", "shutdownGracePeriod"),
      text: "gives critical pods more time than the whole shutdown",
      hint: "set shutdownGracePeriodCriticalPods (default: 10s) to at most shutdownGracePeriod (default: 30s)",
    },
    Object.keys(getAt(settings, "shutdownGracePeriodByPodPriority") ?? []).length > 0 &&
      toSeconds(all) + toSeconds(critical) > 0 && {
        keys: ["shutdownGracePeriodByPodPriority"],
        text: "cannot be combined with shutdownGracePeriod, which Talos sets by default",
        hint: "set shutdownGracePeriod and shutdownGracePeriodCriticalPods to 0s",
      },
  ].filter((problem) => problem !== false);
}

const UNIT_SECONDS: Readonly<Record<string, number>> = { h: 3600, m: 60, s: 1, ms: 0.001 };

function toSeconds(duration: unknown): number {
  return [...String(duration).matchAll(/([\d.]+)([^\d.]+)/g)].reduce(
    (sum, [, count, unit = ""]) => sum + Number(count) * (UNIT_SECONDS[unit] ?? 0),
    0,
  );
}
