import { isDeepStrictEqual } from "node:util";
import type { CastleNode } from "../../spec/castle.ts";
import { API_PORT } from "../../spec/control-planes.ts";
import { dropDomain } from "../../spec/identity.ts";
import { dropPrefix, listLinkAddresses, listLinks } from "../../spec/patch-links.ts";
import { type ConfigEdit, locateEdit, toPatches } from "../../clients/talos/config-edits.ts";
import { hasCredential } from "./patch-files.ts";

/** A node, and what its configuration has beyond the defaults of its contract. */
export interface EditedNode extends Pick<CastleNode, "name" | "role" | "pool" | "address" | "host"> {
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
export function identifiesNode(edit: ConfigEdit, node: EditedNode, nodes: readonly EditedNode[]): boolean {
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
