import { formatAddress, parseCidr } from "./address.ts";
import type { Castle, CastleNode, MachinePatch, UserPatch } from "./castle.ts";
import { getAt, isDeletion, isMapping, omitAt } from "./config-tree.ts";
import { controlPlanes } from "./control-planes.ts";
import type { Draft } from "./draft.ts";
import { formatPath, type Path } from "./problem.ts";
import { mapContent } from "./patch-links.ts";
import { listUserPatches } from "./patch-translation.ts";
import { isJsonPatch, reportPatch } from "./user-patches.ts";
import { minorOf } from "./versions.ts";

/** What a patch does to a key: undefined if nothing, and an undefined value if it removes the key. */
type Change = { readonly value: unknown } | undefined;

/** @param kind of the document; undefined for v1alpha1, the only one that JSON patches reach */
function readChange({ content }: UserPatch, keys: readonly string[], kind?: string): Change {
  if (!isJsonPatch(content)) return content["kind"] === kind ? descend(content, keys) : undefined;
  if (kind !== undefined) return undefined;
  const last = content.findLast(
    ({ op, path }) => op !== "test" && `/${keys.join("/")}/`.startsWith(`${path}/`),
  );
  if (last === undefined) return undefined;
  const below = keys.slice(last.path.split("/").length - 1);
  return { value: "value" in last ? descend(last.value, below)?.value : undefined };
}

function descend(value: unknown, [key, ...below]: readonly string[]): Change {
  if (value === undefined || value === null) return undefined;
  if (isDeletion(value)) return { value: undefined };
  if (key === undefined) return { value };
  return isMapping(value) ? descend(value[key], below) : undefined;
}

/** Talos takes YAML 1.1's words for a boolean field. */
function isTrue(value: unknown): boolean {
  return value === true || (typeof value === "string" && /^(?:y|yes|on)$/i.test(value));
}

function readCni(patch: UserPatch): string | undefined {
  const document = readChange(patch, [], "KubeFlannelCNIConfig");
  if (document !== undefined) return document.value === undefined ? "none" : "flannel";
  const name = readChange(patch, ["cluster", "network", "cni", "name"]);
  return name && (name.value === "none" || name.value === "custom" ? name.value : "flannel");
}

/** Talos deploys kube-proxy and CoreDNS also when their documents are deleted. */
function readEnabled(patch: UserPatch, section: string, kind: string): boolean | undefined {
  const enabled = readChange(patch, ["enabled"], kind);
  if (enabled !== undefined) return isTrue(enabled.value ?? true);
  const disabled = readChange(patch, ["cluster", section, "disabled"]);
  return disabled && !isTrue(disabled.value);
}

/** Whether the patch allows or forbids pods on a control plane. */
export function readWorkloads(patch: UserPatch): boolean | undefined {
  const taint = readChange(patch, ["taints", "node-role.kubernetes.io/control-plane"], "KubeNodeConfig");
  if (taint !== undefined) return taint.value === undefined;
  const allowed =
    readChange(patch, ["cluster", "allowSchedulingOnControlPlanes"]) ??
    readChange(patch, ["cluster", "allowSchedulingOnMasters"]);
  return allowed && isTrue(allowed.value);
}

function findNetworkSetting(patches: readonly UserPatch[], key: string): unknown {
  return findLast(
    patches,
    (patch) =>
      readChange(patch, [key], "KubeNetworkConfig") ?? readChange(patch, ["cluster", "network", key]),
  )?.fact.value;
}

function listClusterPatches(castle: Castle): readonly UserPatch[] {
  return [castle.talos, ...controlPlanes(castle)].flatMap((owner) => owner.patches);
}

/** The cluster's DNS domain, unless it is cluster.local. It may come from an encrypted file. */
export function findPatchedDomain(castle: Castle): string | undefined {
  const domain = findNetworkSetting(listClusterPatches(castle), "dnsDomain");
  return typeof domain === "string" && domain !== "cluster.local" ? domain : undefined;
}

/** The URL of the API, if a patch sets it. */
export function findPatchedEndpoint(castle: Castle): string | undefined {
  const endpoint = findLast(
    listClusterPatches(castle),
    (patch) =>
      readChange(patch, ["endpoint"], "KubeClusterConfig") ??
      readChange(patch, ["cluster", "controlPlane", "endpoint"]),
  )?.fact.value;
  return typeof endpoint === "string" ? endpoint : undefined;
}

/** The cluster's name server, for manifests in Git: encrypted patches are not read. Talos gives it the tenth service address. */
export function findClusterDns(castle: Castle): { readonly address: string; readonly domain: string } {
  const patches = listClusterPatches(castle).filter(({ encrypted }) => encrypted !== true);
  const [services] =
    findPatchedSubnets(patches, "serviceSubnets")?.flatMap((text) => parseCidr(text) ?? []) ?? [];
  const domain = findNetworkSetting(patches, "dnsDomain");
  return {
    address: services === undefined ? "10.96.0.10" : formatAddress(services.base + 10),
    domain: typeof domain === "string" && /^[\w.-]+$/.test(domain) ? domain : "cluster.local",
  };
}

/** podSubnets or serviceSubnets of the last patch that sets them. */
export function findPatchedSubnets(
  patches: readonly UserPatch[],
  key: string,
): readonly string[] | undefined {
  const subnets = findNetworkSetting(patches, key);
  return Array.isArray(subnets) ? subnets.filter((subnet) => typeof subnet === "string") : undefined;
}

/** Whether Talos applies manifests of the user, among which a pod network may be. */
export function talosInstallsManifests(castle: Castle): boolean {
  return listClusterPatches(castle).some(
    (patch) =>
      readCni(patch) === "custom" ||
      readChange(patch, ["cluster", "externalCloudProvider", "manifests"])?.value !== undefined ||
      ["inlineManifests", "extraManifests"].some((list) => addsToList(patch, list)) ||
      ["KubeInlineManifestConfig", "KubeExternalManifestConfig"].some(
        (kind) => readChange(patch, [], kind)?.value !== undefined,
      ),
  );
}

/** Whether kubelets leave the initialization of their nodes to a cloud controller manager. */
export function usesCloudProvider({ talos, nodes }: Castle): boolean {
  return [talos, ...nodes]
    .flatMap((owner) => owner.patches)
    .some((patch) => {
      const flag = ["extraArgs", "cloud-provider"];
      const provider =
        readChange(patch, flag, "KubeletConfig") ?? readChange(patch, ["machine", "kubelet", ...flag]);
      return (
        provider?.value === "external" ||
        isTrue(readChange(patch, ["cluster", "externalCloudProvider", "enabled"])?.value)
      );
    });
}

function addsToList(patch: UserPatch, list: string): boolean {
  const items = readChange(patch, ["cluster", list])?.value;
  return Array.isArray(items)
    ? items.length > 0
    : readChange(patch, ["cluster", list, "-"])?.value !== undefined;
}

function findLast<Fact>(patches: readonly UserPatch[], read: (patch: UserPatch) => Fact | undefined) {
  for (const patch of patches.toReversed()) {
    const fact = read(patch);
    if (fact !== undefined) return { fact, origin: patch.origin };
  }
  return undefined;
}

/**
 * Sets what the patches say about the pod network, kube-proxy, CoreDNS and pods on control planes. Talos deploys a
 * component if any control plane asks for it. A patch that contradicts a key of castle.yaml is a problem.
 */
export function applyPatchFacts(castle: Castle, draft: Draft): Castle {
  const { network } = castle;
  const planes = controlPlanes(castle);
  const isDeployed = (section: string, kind: string, usual: boolean) =>
    planes.some(
      (node) =>
        findLast(listUserPatches(castle, node), (patch) => readEnabled(patch, section, kind))?.fact ?? usual,
    );
  const readCnis = (nodes: readonly CastleNode[]) =>
    nodes.map((node) => resolveCni(draft, listEffectivePatches(castle, node), network.cni));
  // A control plane that is added to adopted ones must not bring a second pod network.
  const adopted = readCnis(planes.filter((node) => node.adopted !== undefined));
  const created = readCnis(planes.filter((node) => node.adopted === undefined));
  const cnis = adopted.length > 0 ? adopted : created;
  return {
    ...castle,
    network: {
      ...network,
      cni: cnis.every((cni) => cni === "none") ? "none" : network.cni,
      kubeProxy: isDeployed("proxy", "KubeProxyConfig", network.kubeProxy),
      coreDns: isDeployed("coreDNS", "KubeCoreDNSConfig", network.coreDns),
    },
    nodes: castle.nodes.map((node) =>
      node.role === "worker"
        ? node
        : { ...node, workloads: resolveWorkloads(draft, listEffectivePatches(castle, node), node) },
    ),
  };
}

const DELETION = { $patch: "delete" };
/** What a document means where it replaces a section of v1alpha1, because nothing generates its companions then. */
const IMPLIED = new Map<unknown, MachinePatch>([
  ["KubeNetworkConfig", { kind: "KubeFlannelCNIConfig", ...DELETION }],
  ["KubeNodeConfig", { kind: "KubeNodeConfig", taints: DELETION }],
]);
const FIRST_CONTRACT_WITH_DOCUMENTS = 14;

/** The node's patches, and what they imply for an adopted configuration that was written by hand. Only for reading. */
export function listEffectivePatches(castle: Castle, node: CastleNode): readonly UserPatch[] {
  const patches = listUserPatches(castle, node);
  if (node.adopted === undefined) return patches;
  if (minorOf(`${node.adopted.contract}.0`) >= FIRST_CONTRACT_WITH_DOCUMENTS) {
    // Without these documents, Talos reads v1alpha1, whose defaults are flannel and the taint.
    return patches.flatMap((patch) => {
      if (!isDeletion(patch.content)) return [patch];
      const kind = getAt(patch.content, "kind");
      const hasSection = patches.some(({ content }) => getAt(content, "cluster.network") !== undefined);
      return kind === "KubeNodeConfig" || (kind === "KubeFlannelCNIConfig" && hasSection) ? [] : [patch];
    });
  }
  const isMoved = patches.some(({ content }) => getAt(content, "kind") === "KubeNetworkConfig");
  const implied = patches.flatMap((patch) => {
    const content = IMPLIED.get(getAt(patch.content, "kind"));
    return content === undefined ? [] : [{ ...patch, content }];
  });
  const written = patches.map((patch) => mapContent(patch, (tree) => omitAt(tree, "cluster.network")));
  return [...implied, ...(isMoved ? written : patches)];
}

const FITTING_CNIS = { flannel: ["flannel"], cilium: ["none"], none: ["none", "custom"] };

function resolveCni(draft: Draft, patches: readonly UserPatch[], cni: Castle["network"]["cni"]) {
  const found = findLast(patches, readCni);
  if (found === undefined || FITTING_CNIS[cni].includes(found.fact)) return cni;
  refuseIfSet(draft, ["network", "cni"], found.origin, `sets the Talos pod network to ${found.fact}`);
  return "none";
}

function resolveWorkloads(draft: Draft, patches: readonly UserPatch[], node: CastleNode): boolean {
  const found = findLast(patches, readWorkloads);
  if (found === undefined || found.fact === node.workloads) return node.workloads;
  const effect = `${found.fact ? "allows" : "forbids"} pods on ${node.name}`;
  refuseIfSet(draft, ["nodes", "controlPlanes", "workloads"], found.origin, effect);
  return found.fact;
}

function refuseIfSet(draft: Draft, key: Path, origin: UserPatch["origin"], effect: string): void {
  if (!draft.has(key) || !draft.isIntact(origin.path)) return;
  reportPatch(draft, origin, {
    message: `${formatPath(origin.path)} ${effect}, but ${formatPath(key)} is ${String(draft.value(key))}`,
    hint: `remove this setting from the patch, and use ${formatPath(key)}`,
  });
}
