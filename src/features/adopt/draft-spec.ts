import { Document, isMap, isScalar, isSeq, visit } from "yaml";
import { z } from "zod";
import type { Finding } from "../../manifests/read/finding.ts";
import type { FoundMachine, MachineSurvey } from "../../clients/machines/adoption.ts";
import { formatAddress, isUsable, parseAddress, parseCidr } from "../../spec/address.ts";
import type { MachinePatch } from "../../spec/castle.ts";
import { getAt } from "../../spec/config-tree.ts";
import { API_PORT } from "../../spec/control-planes.ts";
import { known } from "../../spec/known.ts";
import { readAsV1alpha1 } from "../../spec/patch-translation.ts";
import { RENOVATE_COMMENTS } from "../../spec/renovate.ts";
import { isOlder } from "../../support/version.ts";
import { readComponentImages, versionOfImage } from "../../clients/talos/component-images.ts";
import { splitDocuments } from "../../clients/talos/config-text.ts";
import { draftInstaller } from "./draft-image.ts";
import { draftNodes, draftShapes, findMostCommon } from "./draft-nodes.ts";
import type { PatchDraft } from "./draft-patches.ts";
import type { LiveNode } from "./read-nodes.ts";

export interface LiveCluster {
  readonly nodes: readonly [LiveNode, ...LiveNode[]];
  readonly survey: MachineSurvey | undefined;
  /** The objects of other controllers that upgrade the nodes. */
  readonly upgraders?: readonly Finding[];
  /** The section `hypervisor` of a lab, or how to reach Proxmox. Neither: all machines are physical. */
  readonly lab?: MachinePatch | undefined;
  readonly proxmox?: MachinePatch | undefined;
}

/** A setting of a node, by its path in the v1alpha1 document, whichever document has it. */
export function readSetting({ config }: LiveNode, path: string): unknown {
  return getAt(readAsV1alpha1(splitDocuments(config.reveal())), path);
}

/** The cluster's own name, as castle.yaml accepts it. */
export function readClusterName(node: LiveNode): string {
  const name = z.string().catch("").parse(readSetting(node, "cluster.clusterName")).toLowerCase();
  return (
    name
      .replaceAll(/[^a-z0-9]+/g, "-")
      .slice(0, 52)
      .replaceAll(/^-|-$/g, "") || "home"
  );
}

/** castle.yaml without patches. @param contracts by node name */
export function draftSections(
  name: string,
  cluster: LiveCluster,
  contracts: ReadonlyMap<string, string>,
): MachinePatch {
  const { nodes, survey } = cluster;
  const machines = [...(survey?.machines.values() ?? [])];
  const select = <Key extends keyof FoundMachine>(key: Key) =>
    findMostCommon(machines.map((machine) => machine[key]));
  const shapes = draftShapes(survey?.machines);
  const hosts = survey?.hosts ?? [];
  const datastore = cluster.lab === undefined ? select("datastore") : "local-lvm";
  const proxmox = {
    ...cluster.proxmox,
    nodes: hosts,
    datastore,
    imageDatastore: survey?.imageDatastore,
    bridge: select("bridge"),
  };
  // A physical machine does not inherit the guest agent.
  const extensions = nodes[0].extensions.filter(
    (one) =>
      (machines.length === nodes.length || !one.endsWith("/qemu-guest-agent")) &&
      nodes.every((node) => node.extensions.includes(one)),
  );
  const servers = nodes.flatMap(
    ({ config }) => versionOfImage(readComponentImages(config.reveal())["kube-apiserver"] ?? "") ?? [],
  );
  return {
    castle: name,
    hypervisor: cluster.lab ?? (cluster.proxmox === undefined ? "none" : { proxmox }),
    network: { ...draftNetwork(nodes[0]), vlan: select("vlan"), mtu: select("mtu") },
    nodes: draftNodes(nodes, survey?.machines ?? new Map(), { datastore, extensions, hosts }),
    talos: {
      version: findNewest(nodes.map(({ talos }) => talos)),
      discovery: readDiscovery(nodes[0]),
      extensions: extensions.length === 0 ? undefined : extensions,
    },
    kubernetes: { version: findNewest(servers) ?? nodes[0].kubelet },
    adopted: {
      vm: shapes.shared,
      nodes: Object.fromEntries(
        nodes.map((node) => [
          node.name,
          {
            contract: contracts.get(node.name) ?? "v1.11",
            link: node.network.route?.link,
            vm: shapes.own.get(node.name),
            dhcp: node.usesDhcp || undefined,
            ...draftInstaller(node),
          },
        ]),
      ),
    },
  };
}

function draftNetwork(node: LiveNode): MachinePatch {
  const { address, prefix, network } = node;
  const gateway = network.route?.gateway;
  const cidr = known(parseCidr(`${address}/${prefix}`));
  const endpoint = readSetting(node, "cluster.controlPlane.endpoint");
  const vip = network.vips.find((one) => isUsable(cidr, parseAddress(one) ?? 0));
  const dns = [...new Set(network.nameServers)];
  return {
    cidr: `${formatAddress(cidr.base)}/${prefix}`,
    gateway,
    vip: vip ?? "off",
    vipWarden: vip && "off",
    endpoint: endpoint === `https://${vip ?? address}:${API_PORT}` ? undefined : endpoint,
    dns: dns.length === 0 || dns.join() === gateway ? undefined : dns,
  };
}

function readDiscovery(node: LiveNode): unknown {
  const document = splitDocuments(node.config.reveal()).find(({ kind }) => kind === "DiscoveryServiceConfig");
  const section = readSetting(node, "cluster.discovery");
  const isOn = getAt(section, "enabled") === true && getAt(section, "registries.service.disabled") !== true;
  if (document === undefined && !isOn) return "off";
  const endpoint = document?.["endpoint"] ?? getAt(section, "registries.service.endpoint");
  return endpoint === "https://discovery.talos.dev/" ? undefined : endpoint;
}

const COMMENTS: Readonly<Record<string, string>> = {
  network: "How castle reaches the nodes. Their links and routes are in the adopted patches.",
  nodes: "Overrides have what differs from the pool.",
  adopted: "How each node was set up. A machine that replaces it inherits these settings.",
};

export function formatSpec(sections: MachinePatch, references: PatchDraft["references"] = []): string {
  const document = new Document(sections, { aliasDuplicateObjects: false });
  for (const [path, reference] of references) document.setIn(path, document.createNode([reference]));
  visit(document, {
    Collection: (_key, node, ancestors) => {
      const isShort = JSON.stringify(node).length < (isSeq(node) ? 100 : 80);
      const hasScalars = node.items.every((item) => isScalar(isMap(node) ? getAt(item, "value") : item));
      if (isShort && (isSeq(node) || (hasScalars && ancestors.length > 3))) node.flow = true;
    },
  });
  let text = document.toString({ lineWidth: 0 }).replaceAll(/\[ (.*?) \]/g, "[$1]");
  for (const [product, comment] of Object.entries(RENOVATE_COMMENTS))
    text = text.replace(`\n${product}:\n`, `$&  ${comment}\n`);
  return text.replaceAll(
    /\n(\w+):/g,
    (_, key: string) => `\n\n${key in COMMENTS ? `# ${COMMENTS[key]}\n` : ""}${key}:`,
  );
}

function findNewest(versions: readonly string[]): string | undefined {
  return versions.toSorted((one, other) => (isOlder(one, other) ? 1 : -1))[0];
}
