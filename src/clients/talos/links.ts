import { z } from "zod";
import { addressPattern, cidrPattern } from "../../spec/address.ts";
import { type CallSettings, TalosClient } from "./client.ts";
import { addressStatuses, defineKind } from "./kinds.ts";
import { type Kind, listResources } from "./resources.ts";

/** What a running node reports about its network. */
export interface NodeNetwork {
  /** The IPv4 addresses with their prefix, without a VIP. */
  readonly addresses: readonly { readonly address: string; readonly link: string }[];
  /** By link, in upper case. */
  readonly macs: ReadonlyMap<string, string>;
  readonly dhcpLinks: readonly string[];
  readonly vips: readonly string[];
  readonly route: { readonly gateway: string; readonly link: string } | undefined;
  readonly nameServers: readonly string[];
}

const text = z.string().catch("");

const links = defineKind("network", "LinkStatuses.net.talos.dev", { hardwareAddr: text });
const operators = defineKind("network", "OperatorSpecs.net.talos.dev", {
  operator: text,
  linkName: text,
  vip: z.object({ ip: text }).optional(),
});
const routes = defineKind("network", "RouteStatuses.net.talos.dev", {
  dst: text,
  gateway: text,
  outLinkName: text,
  table: text,
  priority: z.number().catch(0),
});
const resolvers = defineKind("network", "ResolverStatuses.net.talos.dev", {
  dnsServers: z.array(text).catch([]),
});

/** @throws CastleError talos/… */
export async function readNetwork(client: TalosClient, settings: CallSettings): Promise<NodeNetwork> {
  const list = async <Spec>(kind: Kind<Spec>) =>
    (await listResources(client, kind, settings)).map(({ id, spec }) => ({ ...spec, id }));
  const [held, cards, running, table, servers] = await Promise.all([
    list(addressStatuses),
    list(links),
    list(operators),
    list(routes),
    list(resolvers),
  ]);
  const vips = running.flatMap(({ operator, vip }) => (operator === "vip" && vip ? [vip.ip] : []));
  const [route] = table
    .filter(
      ({ dst, gateway, table: name }) =>
        /^(0\.0\.0\.0\/0)?$/.test(dst) && addressPattern.test(gateway) && name === "main",
    )
    .sort((one, other) => one.priority - other.priority);
  return {
    addresses: held
      .filter(
        ({ address }) => cidrPattern.test(address) && !vips.some((vip) => address.startsWith(`${vip}/`)),
      )
      .map(({ address, linkName }) => ({ address, link: linkName })),
    macs: new Map(cards.map(({ id, hardwareAddr }) => [id, hardwareAddr.toUpperCase()])),
    dhcpLinks: running.filter(({ operator }) => operator === "dhcp4").map(({ linkName }) => linkName),
    vips: vips.filter((vip) => addressPattern.test(vip)),
    route: route && { gateway: route.gateway, link: route.outLinkName },
    nameServers: servers.flatMap(({ dnsServers }) => dnsServers).filter((one) => addressPattern.test(one)),
  };
}
