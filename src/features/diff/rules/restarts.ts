import { isDeepStrictEqual } from "node:util";
import { isTrue, selectMap, selectString } from "../../../manifests/read/objects/fields.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { listReferences, type Reference } from "../../../manifests/read/objects/pod-references.ts";
import { type ClusterChange, formatObject, type ObjectPair, pairObjects } from "../owner.ts";
import { readOperatorVersion } from "./databases.ts";
import {
  compareField,
  listDifferences,
  qualifyKind,
  readAnnotation,
  readEntries,
  readPath,
} from "./fields.ts";
import { listImages, listInlineImages, pairUnrendered, readPodSpec } from "./images.ts";
import { findImmutableChanges, isForced } from "./immutable.ts";
import { isSkipped } from "../data/policies.ts";
import { asText } from "../../../spec/config-tree.ts";
import type { ImageChange, Restart } from "../documents.ts";

const MAX_REASONS = 5;

function isChanged({ before, after }: ObjectPair): boolean {
  return !isDeepStrictEqual(before.body, after.body);
}

function compareImages({ before, after }: ObjectPair, list = listImages): readonly ImageChange[] {
  const index = (object: Manifest) =>
    new Map(list(object).map(({ name, image }) => [name, image.replace(/^:/, "")]));
  const [old, next] = [index(before), index(after)];
  return [...new Set([...old.keys(), ...next.keys()])]
    .map((container) => ({
      object: formatObject(after),
      place: after.origin,
      container,
      from: old.get(container) ?? null,
      to: next.get(container) ?? null,
    }))
    .filter(({ from, to }) => from !== to);
}

/** Of the objects that both trees have. */
export function listImageChanges(change: ClusterChange): readonly ImageChange[] {
  return [
    ...pairObjects(change)
      .filter((pair) => isChanged(pair) && !isSkipped(pair.after, pair.owner))
      .flatMap((pair) => compareImages(pair)),
    ...pairUnrendered(change)
      .filter(isChanged)
      .flatMap((pair) => compareImages(pair, listInlineImages)),
  ];
}

/** Reasons name fields and objects. The only values in them are the nodes' versions. */
export function listRestarts(change: ClusterChange): readonly Restart[] {
  const pairs = pairObjects(change).filter((pair) => !isSkipped(pair.after, pair.owner));
  const configs = pairs
    .filter(({ after }) => /^(ConfigMap|Secret)$/.test(qualifyKind(after)))
    .filter(
      (pair) => isChanged(pair) && !isDeepStrictEqual(readEntries(pair.before), readEntries(pair.after)),
    )
    .map(({ after }) => after);
  return pairs.flatMap((pair) => {
    const { after } = pair;
    const isWorkload = /^(Deployment|StatefulSet|DaemonSet)\.apps$|^Rollout\./.test(qualifyKind(after));
    const reason = isWorkload ? explainRollout(pair, configs) : explainOther(pair);
    return reason === undefined ? [] : [{ object: formatObject(after), place: after.origin, reason }];
  });
}

function formatChanges(names: readonly string[]): string | undefined {
  const all = [...new Set(names)];
  if (all.length === 0) return undefined;
  const more = all.length > MAX_REASONS ? `, and ${all.length - MAX_REASONS} more` : "";
  return `${all.slice(0, MAX_REASONS).join(", ")}${more} changed`;
}

function listConfigs(workload: Manifest): readonly Reference[] {
  return listReferences(workload, readPodSpec(workload));
}

function explainRollout(pair: ObjectPair, configs: readonly Manifest[]): string | undefined {
  const { before, after } = pair;
  if (readPath(before.body, "spec.replicas") === 0) return undefined;
  if (findImmutableChanges(before, after).length > 0)
    return isForced(pair) ? "it is deleted and created again, because an immutable field changed" : undefined;
  if (readPath(after.body, "spec.replicas") === 0) return "it stops, because replicas is 0";
  if (
    isTrue(after.body, "spec.paused") ||
    selectString(after.body, "spec.updateStrategy.type") === "OnDelete"
  )
    return undefined;
  return formatChanges([
    ...(isChanged(pair) ? listTemplateChanges(pair) : []),
    ...configs
      .filter((config) => isReloaded(after, config))
      .map(({ kind, name }) => `${kind} ${name} (watched by Reloader)`),
  ]);
}

/** The suffix of kustomize's generators. */
export const HASH = /-[245-9bcdfghkmt]{10}$/;
const CONFIG_NAME = /\.(configMap|secret)(Ref|KeyRef)?\.(name|secretName)$/;

/** Makes unknown variables plain text, because another variable most likely has another value. */
function readTemplate({ body }: Manifest): unknown {
  return JSON.parse(JSON.stringify(selectMap(body, "spec.template")).replaceAll("${", "$ {"));
}

function listTemplateChanges(pair: ObjectPair): readonly string[] {
  const old = listConfigs(pair.before);
  const configs = listConfigs(pair.after)
    .filter(({ kind, name }) => !old.some((one) => one.kind === kind && one.name === name))
    .map(({ kind, name }) => `${kind} ${name.replace(HASH, "")}`);
  const fields = listDifferences(readTemplate(pair.before), readTemplate(pair.after), "spec.template")
    .filter((path) => configs.length === 0 || !CONFIG_NAME.test(path))
    .map(
      (path) =>
        /^spec\.template\.spec\.(?:\w+ontainers\.)?(\w+)/.exec(path)?.[1] ??
        path.replace(/^spec\.template\.metadata\.(label|annotation)s\./, "$1 "),
    );
  return [...(compareImages(pair).length > 0 ? ["image"] : []), ...configs, ...fields];
}

/** Reloader takes regular expressions. Only `.*` is supported, because others can take unlimited time. */
function matchesName(pattern: string, name: string): boolean {
  const parts = pattern.split(".*");
  if (parts.length === 1) return pattern === name;
  return (
    name.startsWith(parts[0] ?? "") &&
    name.endsWith(parts.at(-1) ?? "") &&
    parts.every((part) => name.includes(part))
  );
}

function isReloaded(workload: Manifest, config: Manifest): boolean {
  const domain = "reloader.stakater.com";
  if (workload.namespace !== config.namespace || readAnnotation(config, `${domain}/ignore`) === "true")
    return false;
  const read = (key: string) =>
    readAnnotation(workload, key) ||
    asText(selectMap(workload.body, "spec.template.metadata.annotations")[key]);
  const isListed = (key: string) =>
    read(key)
      .split(",")
      .some((pattern) => matchesName(pattern.trim(), config.name));
  const kind = config.kind.toLowerCase();
  if (isListed(`${kind}s.exclude.${domain}/reload`)) return false;
  if (isListed(`${kind}.${domain}/reload`)) return true;
  const isAutomatic =
    [read(`${domain}/auto`), read(`${kind}.${domain}/auto`)].includes("true") ||
    (read(`${domain}/search`) === "true" && readAnnotation(config, `${domain}/match`) === "true");
  return (
    isAutomatic && listConfigs(workload).some((one) => one.kind === config.kind && one.name === config.name)
  );
}

/** The objects of tuppr and system-upgrade-controller, with the field of their version. */
const NODE_UPGRADES = new Map([
  ["TalosUpgrade.tuppr.home-operations.com", "spec.talos.version"],
  ["KubernetesUpgrade.tuppr.home-operations.com", "spec.kubernetes.version"],
  ["Plan.upgrade.cattle.io", "spec.version"],
]);

function explainNodeUpgrade({ before, after }: ObjectPair, path: string): string | undefined {
  const [from, to] = [before, after].map(({ body }) => selectString(body, path) ?? "(none)");
  if (from === to) return undefined;
  return /kubernetes|k8s|k3s|rke2/i.test(`${after.kind} ${after.name}`)
    ? `the control plane and the kubelets restart for Kubernetes ${from} → ${to}`
    : `the nodes that it selects restart for the upgrade ${from} → ${to}`;
}

function explainOther(pair: ObjectPair): string | undefined {
  const { before, after } = pair;
  if (!isChanged(pair)) return undefined;
  const path = NODE_UPGRADES.get(qualifyKind(after));
  if (path !== undefined) return explainNodeUpgrade(pair, path);
  if (readPodSpec(after) !== undefined) {
    if (findImmutableChanges(before, after).length > 0)
      return isForced(pair) ? "it is deleted and runs again" : undefined;
    return after.kind === "Pod" && compareImages(pair).length > 0 ? "image changed" : undefined;
  }
  if (/Job|Workflow|Template|Task|Catalog|Backup|Schedule/.test(after.kind)) return undefined;
  const images = compareImages(pair).map(({ container }) => container);
  const version = readOperatorVersion(after);
  const runsPods = version !== undefined || listImages(after).length > 0;
  const reason = formatChanges([
    ...(images.length === 0 && readOperatorVersion(before) !== version ? ["version"] : images),
    ...["spec.resources", "spec.env"].filter(
      (field) => runsPods && compareField(before, after, field).length > 0,
    ),
  ]);
  return reason && `${reason}, so its operator replaces the pods`;
}
