import { isDeepStrictEqual } from "node:util";
import { isDeletion } from "../../spec/config-tree.ts";
import { locatePool } from "../../spec/edit/pool-section.ts";
import type { Secret } from "../../support/secret.ts";
import { type ConfigEdit, locateEdit, toPatches } from "../../clients/talos/config-edits.ts";
import { isForControlPlanes } from "../../clients/talos/document-kinds.ts";
import { hasCredential, writePatchFile } from "./patch-files.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { API_PORT } from "../../spec/control-planes.ts";
import { dropDomain } from "../../spec/identity.ts";
import { dropPrefix, listLinkAddresses, listLinks } from "../../spec/patch-links.ts";

export interface PatchDraft {
  /** The text of each file, by its path from castle.yaml. */
  readonly files: ReadonlyMap<string, string>;
  /** The reference to each file, by the path of the list in castle.yaml that names it. */
  readonly references: readonly (readonly [readonly string[], string])[];
  /** The credentials that the files refer to. */
  readonly values: ReadonlyMap<string, Secret>;
}

/** What castle sets in its own way on a node without an entry in `adopted`. */
const OF_MACHINE = [
  /^:machine\.(install|network\.(hostname|interfaces|nameservers))\b/,
  /^:cluster\.discovery\b/,
  /^(Bond|Bridge|DHCPv[46]|Ethernet|Hostname|Layer2VIP|Link|LinkAlias|UnattendedInstall|VLAN)Config\b/,
  /^DiscoveryServiceConfig\/default:|^ResolverConfig:(nameservers|$)/,
  /^(:machine\.kubelet\.|:cluster\.(apiServer|controllerManager|proxy|scheduler)\.|Kube(let|APIServer|ControllerManager|Proxy|Scheduler)Config:)image$/,
];
/** The deletions that have a meaning on top of castle's defaults too. */
const SHARED_DELETIONS = [
  /exclude-from-external-load-balancers$|:taints(\.node-role\.kubernetes\.io\/control-plane)?$/,
  /^:cluster\.apiServer\.admissionControl$/,
  /^Kube(AdmissionControlConfig\/PodSecurity|FlannelCNIConfig|PrismConfig):$/,
];
const OF_CONTROL_PLANES =
  /^:cluster\.(?!network|clusterName|controlPlane\.endpoint|externalCloudProvider|id$|secret$)|CAConfig|Manifest|TalosAPIAccess|load-balancers|control-plane/;

function staysWithMachine(edit: ConfigEdit): boolean {
  const where = locateEdit(edit);
  if (OF_MACHINE.some((pattern) => pattern.test(where))) return true;
  return isDeletion(edit.value) && !SHARED_DELETIONS.some((pattern) => pattern.test(where));
}

/**
 * Writes each edit once, at the widest level whose nodes all have it. One that identifies its node stays with that node, so that
 * a pool of one can grow.
 * @param folder of the files
 */
export function draftPatches(folder: string, nodes: readonly EditedNode[]): PatchDraft {
  const left = new Map(nodes.map((node) => [node, node.edits]));
  const files = new Map<string, string>();
  const references: PatchDraft["references"][number][] = [];
  const values = new Map<string, Secret>();
  const take = (list: readonly string[], file: string, members: readonly EditedNode[], accepts: Filter) => {
    const [first] = members;
    const has = (node: EditedNode, edit: ConfigEdit) =>
      left.get(node)?.some((one) => isDeepStrictEqual(one, edit));
    const edits = (first && left.get(first))?.filter((edit) =>
      members.every((node) => accepts(edit, node) && has(node, edit)),
    );
    if (edits === undefined || edits.length === 0) return;
    for (const node of members)
      left.set(
        node,
        (left.get(node) ?? []).filter((one) => !edits.some((edit) => isDeepStrictEqual(one, edit))),
      );
    writePatchFile({ folder, files, values }, file, edits);
    references.push([[...list, "patches"], `@${folder}/${file}.yaml`]);
  };
  const hasWorkers = nodes.some(({ role }) => role === "worker");
  const isShared: Filter = (edit, node) => !staysWithMachine(edit) && !identifiesNode(edit, node, nodes);
  const fitsWorkers = (edit: ConfigEdit) =>
    hasWorkers || !(isForControlPlanes(edit.header) || OF_CONTROL_PLANES.test(locateEdit(edit)));
  take(["talos"], "all", nodes, (edit, node) => isShared(edit, node) && fitsWorkers(edit));
  for (const pool of new Set(nodes.map((node) => node.pool))) {
    const file = pool === "controlPlanes" ? "control-planes" : pool;
    take(
      locatePool(pool),
      file,
      nodes.filter((node) => node.pool === pool),
      isShared,
    );
  }
  if (nodes.length > 1) take(["adopted"], "adopted", nodes, staysWithMachine);
  for (const node of nodes) {
    take(["adopted", "nodes", node.name], `adopted/${node.name}`, [node], staysWithMachine);
    take(["nodes", "overrides", node.name], `nodes/${node.name}`, [node], () => true);
  }
  return { files, references, values };
}

type Filter = (edit: ConfigEdit, node: EditedNode) => boolean;

/** A node, and what its configuration has beyond the defaults of its contract. */
interface EditedNode extends Pick<CastleNode, "name" | "role" | "pool" | "address" | "host"> {
  readonly edits: readonly ConfigEdit[];
}

const LABEL = /^(:machine\.node(Labels|Annotations)|KubeNodeConfig:(labels|annotations))\./;
const PLACE = /\b(zone|rack|chassis|host(name)?|hypervisor|serial|uuid|vmid|id|ip(v[46])?|mac|address)$/i;
const OF_ONE_NODE =
  /^(Wireguard|BGPInstance|DummyLink|Veth|VRF)Config\b|provider-?id|node-ip|hostname-override/i;
/** One disk or card. */
const NAMES_DEVICE =
  /disk\.(serial|wwid|uuid)|by-(id\/(?![^"]*QEMU_HARDDISK_drive)|(part)?uuid)|\b[\da-f]{2}(:[\da-f]{2}){5}\b/i;
const OF_SERVICE = /^(ExtensionService|EtcFile|KubeStaticPod|Container)Config\b|^:machine\.(files|pods)$/;
/** The same on all control planes, whatever they mention. */
const OF_CLUSTER = /manifest/i;

/** Whether a setting may tell this node from the others, so that a node that is added must not get it. */
function identifiesNode(edit: ConfigEdit, node: EditedNode, nodes: readonly EditedNode[]): boolean {
  const where = locateEdit(edit);
  const holders = nodes.filter(({ edits }) => edits.some((one) => isDeepStrictEqual(one, edit)));
  const isOnOneHost = holders.every(({ host }) => host === node.host);
  if (LABEL.test(where) && isOnOneHost && (edit.value === node.host || PLACE.test(where))) return true;
  if (holders.length > 1 || OF_CLUSTER.test(where)) return false;
  const text = JSON.stringify(edit.value).replaceAll(`https://${node.address}:${API_PORT}`, "");
  const links = listLinks(toPatches(node.edits).map((content) => ({ content })));
  const addresses = new Set([node.address, ...links.flatMap(listLinkAddresses).map(dropPrefix)]);
  const words = [/[\w.-]+/g, /[\da-f:]+/g].flatMap((pattern) => text.match(pattern) ?? []);
  return (
    words.some(
      (word) => addresses.has(word) || (dropDomain(word) === node.name && !where.endsWith("clusterName")),
    ) ||
    OF_ONE_NODE.test(where) ||
    NAMES_DEVICE.test(text) ||
    (OF_SERVICE.test(where) && hasCredential(edit)) ||
    (LABEL.test(where) && countValues(nodes, where) > new Set(nodes.map(({ pool }) => pool)).size)
  );
}

function countValues(nodes: readonly EditedNode[], where: string): number {
  const edits = nodes.flatMap((node) => node.edits.filter((edit) => locateEdit(edit) === where));
  return new Set(edits.map(({ value }) => JSON.stringify(value))).size;
}
