import type { Node } from "../../clients/kubernetes/model/core.ts";
import type { Castle, CastleNode, MachinePatch } from "../../spec/castle.ts";
import { getAt, getList, getMapping, isMapping, mergeTrees, omitAt } from "../../spec/config-tree.ts";
import { isPrivateArg, listOwnArgs, nameArg } from "../../spec/kernel-args.ts";
import { INTERFACES, isLinkDocument, mapStrings, replaceWords } from "../../spec/patch-links.ts";
import { listUserPatches, translatePatch } from "../../spec/patch-translation.ts";
import { MAC, pairIdentities } from "../../spec/siblings.ts";
import type { Secret } from "../../support/secret.ts";
import { keepComponentVersions } from "../../clients/talos/component-images.ts";
import { joinDocuments, splitDocuments } from "../../clients/talos/config-text.ts";
import { isForControlPlanes } from "../../clients/talos/document-kinds.ts";
import type { EffectiveState } from "../../clients/talos/node-state.ts";
import { listPatchValues } from "../../clients/talos/rejections.ts";
import { describeImage, describeInstaller, normalizeSchematic } from "../../clients/talos/schematic.ts";
import { compareConfigs } from "./config-diff.ts";

/** The node that a new one replaces, or its sibling. */
export interface OldNode {
  readonly node: CastleNode;
  /** With the configuration as talosctl writes it. */
  readonly state: EffectiveState;
  /** Undefined: Kubernetes does not have it, or does not respond. */
  readonly object: Pick<Node, "metadata" | "spec"> | undefined;
}

export interface NewNode {
  readonly castle: Castle;
  readonly node: CastleNode;
  readonly config: Secret;
  /** The machine is only wiped, so it has the same image and platform settings. */
  readonly keepsMachine: boolean;
}

/** What is in effect on the old node and would differ on the new one. Each phrase completes "The new node …". */
export function listNodeDifferences(old: OldNode, next: NewNode): readonly string[] {
  const hasImage = !next.keepsMachine && old.state.platform !== "container";
  return [
    ...(hasImage ? [...compareImages(old, next), ...compareNetworks(old, next)] : []),
    ...compareSettings(old, next),
    ...(old.node.role === next.node.role ? compareObjects(old, next) : []),
  ];
}

function compareImages({ state, node: old }: OldNode, { castle, node }: NewNode): readonly string[] {
  const [image, installed] = [describeImage(castle, node), describeInstaller(castle, node)];
  const isSame = state.schematic === image.schematic;
  const hasExtensions =
    isSame || normalizeSchematic(castle, old, state.schematic ?? "") === installed.schematic;
  const args = listOwnArgs(state.commandLine?.reveal() ?? "", state.platform)
    .filter((one) => !image.kernelArgs.includes(one) && (!isSame || state.config.reveal().includes(one)))
    .map((one) => (isPrivateArg(one) ? nameArg(one) : one));
  const extensions = state.extensions.filter((name) => !hasExtensions && !image.extensions.includes(name));
  const isComplete =
    node.metal !== undefined ||
    (installed.installer === undefined &&
      normalizeSchematic(castle, node, image.schematic) === installed.schematic);
  return [
    state.platform !== image.platform &&
      `would have the platform ${image.platform} instead of ${state.platform}`,
    state.secureBoot && !image.secureBoot && "would lack secure boot",
    args.length > 0 && `would lack the kernel arguments ${args.join(" ")}`,
    extensions.length > 0 && `would lack the extensions ${extensions.join(", ")}`,
    !isComplete &&
      `would lack whatever else ${installed.installer ?? "its schematic"} has, until castle upgrade installs that`,
  ].filter((phrase) => phrase !== false);
}

const SOURCES = { platform: "cloud-init or META", cmdline: "a kernel argument", operator: "DHCP" };

function compareNetworks(
  { state, node: old }: OldNode,
  { castle, node, config }: NewNode,
): readonly string[] {
  const { prefix, gateway, vip, dns } = castle.network;
  const text = [config.reveal(), ...describeImage(castle, node).kernelArgs.join(" ").split(/[:=]/)].join(" ");
  const given = new Set([
    `${old.address}/${prefix}`,
    "0.0.0.0/0",
    gateway,
    vip,
    ...dns,
    ...text.split(/[\s"',[\]]+/),
  ]);
  const runsDhcp = /dhcp: true|DHCPv4Config/.test(text);
  return (state.unconfigured ?? [])
    .filter(
      ({ layer, words }) => !(layer === "operator" && runsDhcp) && !words.every((word) => given.has(word)),
    )
    .map(({ title, layer }) => `would lack ${title}, which comes from ${SOURCES[layer]}; add it in a patch`);
}

/** The host name is always the node's, and `compareImages` covers the installation. */
const EXPECTED = /^(HostnameConfig|UnattendedInstallConfig|machine\.(install|network\.hostname))\b/;
const OF_ROLE =
  /^(cluster|machine\.(ca|type|certSANs|node(Labels|Taints)|controlPlane)|Layer2VIPConfig|Kube\w+(CA|Manifest)Config)\b|\.vip\b/;

function compareSettings(
  { state, node: old }: OldNode,
  { castle, node, config }: NewNode,
): readonly string[] {
  const active = state.config.reveal();
  const encrypted = [old, node]
    .flatMap((one) => listUserPatches(castle, one))
    .filter((patch) => patch.encrypted);
  const secrets = listPatchValues(encrypted.map(({ content }) => content));
  // In both, because the address of the old node may also be the cluster's endpoint.
  const words = new Map([...pairIdentities(old, node), [old.name, node.name]]);
  // castle finds the cards of an added physical machine when it installs Talos.
  const maskCards = (text: string) =>
    node.metal && old.name !== node.name ? text.replaceAll(MAC, "MAC") : text;
  const [before = "", after = ""] = [active, keepComponentVersions(config, active).reveal()].map((text) =>
    joinDocuments(
      unifyForms(
        splitDocuments(text).map((document) => mapStrings(replaceWords(document, words), maskCards)),
        node,
      ),
    ).reveal(),
  );
  const show = (value: string) =>
    value === "(hidden)" || secrets.some((secret) => value.includes(JSON.stringify(secret).slice(1, -1)))
      ? ""
      : ` ${value}`;
  return compareConfigs(before, after).flatMap(({ path, from, to }) => {
    // These state what the old node had from its platform or from DHCP.
    const isStated = from === "(none)" && /^((Link|DHCPv4)Config|machine\.network\.nameservers)\b/.test(path);
    if (isStated || EXPECTED.test(path) || (old.role !== node.role && OF_ROLE.test(path))) return [];
    const name = path
      .replace(/^LinkConfig\//, "the link ")
      .replace(/^the (link .*)\.([a-z]\w+)$/i, "the $2 of the $1");
    if (to === "(none)") return `would lack ${name}${show(from) && `:${show(from)}`}`;
    if (from === "(none)") return `would also have ${name}${show(to) && `:${show(to)}`}`;
    return `would differ in ${name}${show(from) && show(to) && `: ${from} → ${to}`}`;
  });
}

/** Puts settings into v1alpha1 where it has them, and each link into a document, so that equal settings have equal paths. */
function unifyForms(documents: readonly MachinePatch[], { role }: CastleNode): readonly MachinePatch[] {
  const parts = documents
    .filter((document) => role === "controlplane" || !isForControlPlanes(document))
    .flatMap(translatePatch);
  const main = parts.filter(({ kind }) => kind === undefined).reduce(mergeTrees, {});
  const links = getList(main, INTERFACES)
    .filter(isMapping)
    .flatMap(({ interface: stated, deviceSelector, vlans = [], ...link }) => {
      const name = typeof stated === "string" ? stated : JSON.stringify(deviceSelector);
      const inner = [vlans].flat().filter(isMapping);
      return [
        { ...link, name },
        ...inner.map((vlan) => ({ ...vlan, name: `${name}.${String(vlan["vlanId"])}` })),
      ];
    });
  return [
    omitAt(main, INTERFACES),
    ...parts.filter((part) => "kind" in part && !isLinkDocument(part)),
    ...[...links, ...parts.filter(isLinkDocument)].map((link) => ({ ...link, kind: "LinkConfig" })),
  ];
}

/** The kubelet, Talos, or a common controller sets these on every new Node. */
const AUTOMATIC =
  /^((beta\.|node\.|feature\.node\.|node\.cloudprovider\.)?kubernetes\.io|(extensions\.talos|castle)\.dev|node\.cilium\.io)\/|^node-role\.kubernetes\.io\/control-plane$/;

/** A new node registers again, without what was set with kubectl. */
function compareObjects({ object, state }: OldNode, { node, config }: NewNode): readonly string[] {
  if (object === undefined) return [];
  const parts = [state.config, config].flatMap((one) => splitDocuments(one.reveal())).flatMap(translatePatch);
  const stated = JSON.stringify([
    node.labels,
    node.taints,
    parts.map((part) =>
      ["nodeLabels", "nodeTaints", "kubelet"].map((key) => getAt(getMapping(part, "machine"), key)),
    ),
  ]).split(/[",=:]/);
  const isLost = (key: string) => !AUTOMATIC.test(key) && !stated.includes(key);
  const lost = {
    labels: Object.entries(object.metadata.labels).flatMap(([key, value]) =>
      isLost(key) ? `${key}=${value}` : [],
    ),
    taints: object.spec.taints.flatMap(({ key, effect }) => (isLost(key) ? `${key}:${effect}` : [])),
  };
  return Object.entries(lost)
    .filter(([, entries]) => entries.length > 0)
    .map(
      ([key, entries]) =>
        `would lack the ${key} ${entries.join(", ")}, unless a controller sets them; add them to ${key} in castle.yaml`,
    );
}

/** One line for each text, with the nodes that it applies to. */
export function groupByText(findings: readonly (readonly [node: string, text: string])[]): readonly string[] {
  const nodes = new Map<string, string[]>();
  for (const [node, text] of findings) nodes.set(text, [...(nodes.get(text) ?? []), node]);
  return [...nodes].map(([text, names]) => `${names.join(", ")}: ${text}`);
}
