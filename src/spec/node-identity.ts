import { isIP } from "node:net";
import type { CastleNode, MachinePatch, UserPatch } from "./castle.ts";
import { getAt, getList, getMapping, omitAt, setAt } from "./config-tree.ts";
import { dropPrefix, listLinkAddresses, mapContent, mapLinks, readAddress } from "./patch-links.ts";
import { containsAddress } from "./patched-subnets.ts";

const PROVIDER_IDS = [
  "machine.kubelet.extraArgs.provider-id",
  "machine.kubelet.extraConfig.providerID",
  "extraArgs.provider-id",
  "config.providerID",
];

/** Removes what would make an added node pass for another: addresses, tunnel keys, and the labels that it has itself. */
export function omitIdentity(patch: UserPatch, node: CastleNode): UserPatch {
  return mapContent(
    mapLinks(patch, (link) => (isTunnel(link) ? undefined : omitAddresses(link, node))),
    (written) => {
      const rest = PROVIDER_IDS.reduce(omitAt, written);
      const content: MachinePatch = Object.keys(rest).length === 0 ? { machine: {} } : rest;
      if (content["duidRaw"] !== undefined) return ["duidRaw", "clientIdentifier"].reduce(omitAt, content);
      const path = content["kind"] === "KubeNodeConfig" ? "labels" : "machine.nodeLabels";
      const labels = Object.entries(getMapping(content, path));
      const kept = labels.filter(([key]) => !(key in node.labels));
      return kept.length === labels.length ? content : setAt(content, path, Object.fromEntries(kept));
    },
  );
}

function isTunnel(link: MachinePatch): boolean {
  return link["kind"] === "WireguardConfig" || "wireguard" in link;
}

/** Also removes the routes that need these addresses, because Talos could not add them. */
function omitAddresses(link: MachinePatch, { address, nics }: CastleNode): MachinePatch {
  const own = new Set([address, ...nics.map((card) => dropPrefix(card.address ?? ""))]);
  const isKept = (one: string) => own.has(dropPrefix(one)) || one.startsWith("169.254.");
  const all = listLinkAddresses(link);
  const dropped = all.filter((one) => !isKept(one));
  const rest = ["hardwareAddr", "dhcpOptions.duidv6"].reduce(omitAt, link);
  if (dropped.length === 0) return rest;
  const isCutOff = (gateway: unknown) =>
    isOnLink(dropped, gateway) && !isOnLink(all.filter(isKept), gateway) && link["dhcp"] !== true;
  return {
    ...(dropped.includes(String(link["cidr"])) ? omitAt(rest, "cidr") : rest),
    addresses: getList(link, "addresses").filter((entry) => isKept(readAddress(entry))),
    routes: getList(link, "routes").filter(
      (route) =>
        !isCutOff(getAt(route, "gateway")) &&
        !dropped.map(dropPrefix).includes(String(getAt(route, "source"))),
    ),
  };
}

function isOnLink(addresses: readonly string[], gateway: unknown): boolean {
  const subnets = addresses.filter((one) => /^[^/]+\/\d+$/.test(one));
  return isIP(String(gateway)) > 0 && subnets.some((subnet) => containsAddress(subnet, String(gateway)));
}
