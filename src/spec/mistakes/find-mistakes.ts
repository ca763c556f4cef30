import type { Castle, CastleNode, UserPatch } from "../castle.ts";
import { getAt, listLeaves } from "../config-tree.ts";
import { formatPath, type Path } from "../problem.ts";
import { listLocked } from "../locked-files.ts";
import { identifyDocument, listUserPatches, translatePatches } from "../patch-translation.ts";
import { formatOrigin, isJsonPatch } from "../user-patches.ts";
import { checkCpu, checkExtensions, checkFiles, checkStaticPods } from "./boot.ts";
import { checkCilium } from "./cilium.ts";
import { checkArguments, listComponents } from "./components.ts";
import { checkContainerd } from "./containerd.ts";
import { checkFirewall } from "./firewall.ts";
import { checkInterfaces } from "./interfaces.ts";
import { checkKubeletConfig } from "./kubelet.ts";
import type { Mistake, Subject } from "./mistake.ts";
import { mergePatches } from "./node-config.ts";
import { checkPodSecurity } from "./pod-security.ts";
import { checkSubnets } from "./subnets.ts";
import { checkValues } from "./values.ts";
import { checkVolumes } from "./volumes.ts";
import type { SpecWarning } from "../warnings.ts";

const CHECKS: readonly ((subject: Subject) => readonly Mistake[])[] = [
  checkCpu,
  checkExtensions,
  checkFiles,
  checkStaticPods,
  checkContainerd,
  checkVolumes,
  checkComponents,
  checkPodSecurity,
  checkFirewall,
  checkSubnets,
  checkInterfaces,
  checkCilium,
  checkValues,
];

export interface FoundMistake extends Mistake {
  /** The nodes that it affects. */
  readonly nodes: readonly string[];
  /** The patch that has the setting, and the keys inside it. */
  readonly source: { readonly origin: UserPatch["origin"]; readonly keys: Path } | undefined;
}

/** The mistakes of all nodes, each once. An adopted node runs with its settings, so none of them is certain to fail. */
export function findMistakes(castle: Castle): readonly FoundMistake[] {
  // A patch that cannot be read may set or remove anything.
  const checks = listLocked(castle).length > 0 ? [checkCpu] : CHECKS;
  const hasAdopted = castle.nodes.some(({ adopted }) => adopted !== undefined);
  const found = new Map<string, FoundMistake>();
  for (const node of castle.nodes) {
    const patches = listUserPatches(castle, node);
    const subject = createSubject(castle, node, patches);
    for (const mistake of checks.flatMap((check) => check(subject))) {
      // The pod network runs on all nodes.
      const isRunning = mistake.id.startsWith("cilium-") ? hasAdopted : node.adopted !== undefined;
      const isCertain = mistake.isCertain === true && !isRunning;
      const source = mistake.words && findSource(patches, mistake.words);
      const key = JSON.stringify([mistake.message, source, isCertain]);
      const first = found.get(key) ?? { ...mistake, isCertain, source, nodes: [] };
      found.set(key, { ...first, nodes: [...new Set([...first.nodes, node.name])] });
    }
  }
  return [...found.values()];
}

/** With the nodes, unless it affects all. */
export function describeMistake({ nodes }: Castle, mistake: FoundMistake): string {
  const [first, ...others] = mistake.nodes;
  if (mistake.nodes.length === nodes.length) return mistake.message;
  return `on ${first}${others.length === 0 ? "" : ` and ${others.length} more`}, ${mistake.message}`;
}

export function listMistakeWarnings(castle: Castle): readonly SpecWarning[] {
  return findMistakes(castle)
    .filter(({ isCertain }) => isCertain !== true)
    .map((mistake) => {
      const { id, hint, source, paths: [path, other] = [] } = mistake;
      const place = source ? formatOrigin(source.origin) : path && !other && formatPath(path);
      return { id, message: `${place ? `${place}: ` : ""}${describeMistake(castle, mistake)}`, hint };
    });
}

/** @param patches the node's own, or the documents of the configuration that it runs */
export function createSubject(castle: Castle, node: CastleNode, patches: readonly UserPatch[]): Subject {
  const cards = node.adopted === undefined ? 1 + node.nics.length : 0;
  const { cilium, bootstrap } = castle.network;
  const quote = (value: unknown) => {
    const secrets = [
      ...[castle.talos, ...castle.nodes].flatMap((owner) => owner.patches),
      ...patches,
      cilium,
      bootstrap?.chart,
    ].filter((one) => one?.encrypted === true);
    const text = String(value);
    return JSON.stringify([...new Set(secrets)]).includes(JSON.stringify(text).slice(1, -1)) ? "***" : text;
  };
  return { castle, node, config: mergePatches(translatePatches(patches), cards), quote };
}

/** The flags, feature gates and configuration of the node's Kubernetes components. */
export function checkComponents(
  subject: Subject,
  upgraded?: string,
): readonly (Mistake & { readonly component: string })[] {
  return listComponents(subject, upgraded).flatMap((component) =>
    [
      ...checkArguments(component),
      ...(component.name === "kubelet" ? checkKubeletConfig(component) : []),
    ].map((mistake) => ({ ...mistake, component: component.name })),
  );
}

/** The first value that has all the words in the last patch with one. A merged configuration does not record this. */
function findSource(patches: readonly UserPatch[], words: readonly string[]): FoundMistake["source"] {
  for (const { content, origin } of patches.toReversed()) {
    const leaf = listLeaves(content).find(({ path, value }) => {
      const start = isJsonPatch(content)
        ? getAt(content[Number(path[0])], "path")
        : identifyDocument(content);
      // A long text is a manifest or a file, which may contain any word.
      const text = normalize([start, ...path, String(value).length > 2000 ? "" : value].join(" "));
      return words.every((word) => text.includes(normalize(word)));
    });
    if (leaf !== undefined) return { origin, keys: leaf.path };
  }
  return undefined;
}

function normalize(text: string): string {
  return text.toLowerCase().replaceAll("_", "-");
}
