import type { Castle, CastleNode, MachinePatch } from "../../spec/castle.ts";
import { getAt, getList, isDeletion } from "../../spec/config-tree.ts";
import { API_PORT } from "../../spec/control-planes.ts";
import { listUserPatches, readAsV1alpha1 } from "../../spec/patch-translation.ts";
import { isInSubnets } from "../../spec/patched-subnets.ts";
import { minorOf } from "../../spec/versions.ts";
import { splitDocuments } from "./config-text.ts";
import { findFirstMinor } from "./document-kinds.ts";
import type { Rejection } from "./rejections.ts";

/** The node's patches of kinds that the cluster's Talos does not have yet. */
export function findNewerKinds(castle: Castle, node: CastleNode): readonly Rejection[] {
  const { version } = castle.talos;
  return listUserPatches(castle, node)
    .filter(({ content }) => !isDeletion(content))
    .map(({ content }) => String(getAt(content, "kind")))
    .filter((kind) => findFirstMinor(kind) > minorOf(version))
    .map((kind) => ({
      by: "Talos",
      reason: `${kind} needs Talos 1.${findFirstMinor(kind)} or newer, and talos.version is ${version}`,
      hint: "write the setting under machine or cluster, or upgrade Talos first: castle upgrade",
    }));
}

interface Patched {
  readonly castle: Castle;
  readonly node: CastleNode;
  /** By its path in v1alpha1, whichever document has it. */
  readonly get: (path: string) => unknown;
  readonly cards: readonly unknown[];
  readonly findDocuments: (kind: string) => readonly MachinePatch[];
}

interface Conflict {
  readonly reason: string;
  readonly hint: string;
  readonly isFound: (patched: Patched) => boolean;
}

/** The settings where a patch cannot win, because castle depends on its own value. */
const CONFLICTS: readonly Conflict[] = [
  {
    reason: "the host name must be the node's name",
    hint: "set node names in their pool, for example in nodes.workers.names",
    isFound: ({ node, get, findDocuments }) => {
      const name = get("machine.network.hostname");
      if (findDocuments("HostnameConfig").length > 0) return true;
      if (typeof name !== "string") return false;
      const registered = get("machine.kubelet.registerWithFQDN") === true ? name : name.split(".")[0];
      return registered?.toLowerCase() !== node.name;
    },
  },
  {
    reason: "it changes the node's role",
    hint: "remove machine.type: nodes.controlPlanes and nodes.workers set the roles",
    isFound: ({ node, get }) => (get("machine.type") === "worker") !== (node.role === "worker"),
  },
  {
    reason: `the API server must listen on port ${API_PORT}`,
    hint: "remove the port from the patch",
    isFound: ({ get }) => (get("cluster.controlPlane.localAPIServerPort") ?? API_PORT) !== API_PORT,
  },
  {
    reason: "it replaces or removes the VIP",
    hint: "set network.vip instead",
    isFound: ({ castle: { network }, node, cards, findDocuments }) =>
      node.role === "controlplane" &&
      network.vip !== undefined &&
      !cards.some((card) => getAt(card, "vip.ip") === network.vip) &&
      !findDocuments("Layer2VIPConfig").some(({ name }) => name === network.vip),
  },
  {
    reason: "it sets the kubelet's taints, and so does castle.yaml",
    hint: "list all taints under taints of the node's pool",
    isFound: ({ node: { taints }, get }) =>
      taints.length > 0 &&
      (get("machine.kubelet.extraArgs.register-with-taints") !== undefined ||
        [get("machine.kubelet.extraConfig.registerWithTaints") ?? []].flat().length !== taints.length),
  },
  {
    reason: "it adds an address to a network card that has one from castle.yaml",
    hint: "set the card's addresses either in nics or in the patch",
    isFound: ({ node: { nics }, cards }) =>
      cards
        .map((card) => new Set(getList(card, "addresses")))
        .some((addresses) => addresses.size > 1 && nics.some(({ address }) => addresses.has(address))),
  },
  {
    reason:
      "it gives the node's address to a bond, bridge or VLAN, but the first network card already has it",
    hint: "remove that link: network.vlan, network.mtu and network.vip configure the first card, and nics adds others",
    isFound: ({ node, cards, findDocuments }) =>
      [
        ...["BondConfig", "BridgeConfig", "VLANConfig"].flatMap(findDocuments),
        ...cards.filter((card) => (getAt(card, "bond") ?? getAt(card, "bridge")) !== undefined),
        ...cards.flatMap((card) => getList(card, "vlans")),
      ]
        .flatMap((link) => getList(link, "addresses"))
        .some((entry) => String(getAt(entry, "address") ?? entry).startsWith(`${node.address}/`)),
  },
  {
    reason: "etcd must use the first network card, because castle identifies members by its address",
    hint: "remove advertisedSubnets: nodes.controlPlanes.from or addresses sets etcd's addresses",
    isFound: ({ node: { nics }, get }) =>
      nics.some(({ address = "" }) => isInSubnets(address, [get("cluster.etcd.advertisedSubnets")].flat())),
  },
  {
    reason: "it enables flannel alongside another pod network",
    hint: "remove it, or set network.cni: flannel",
    isFound: ({ castle, findDocuments }) =>
      castle.network.cni !== "flannel" && findDocuments("KubeFlannelCNIConfig").length > 0,
  },
];

/** Checks the patched configuration, so that the form and the order of the patches do not matter. */
export function findConflicts(castle: Castle, node: CastleNode, config: string): readonly Rejection[] {
  const documents = splitDocuments(config);
  const v1alpha1 = readAsV1alpha1(documents);
  const patched: Patched = {
    castle,
    node,
    get: (path) => getAt(v1alpha1, path),
    cards: getList(v1alpha1, "machine.network.interfaces"),
    findDocuments: (kind) => documents.filter((document) => document["kind"] === kind),
  };
  return CONFLICTS.filter(({ isFound }) => isFound(patched)).map(({ reason, hint }) => ({
    by: "castle",
    reason,
    hint,
  }));
}
