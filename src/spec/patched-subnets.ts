import { BlockList, isIP } from "node:net";
import { parseAddress, parseCidr } from "./address.ts";
import type { CastleNode } from "./castle.ts";
import { getList } from "./config-tree.ts";

export const KUBELET_SUBNETS = "machine.kubelet.nodeIP.validSubnets";

/** Whether the patch's subnets can replace castle's without leaving the kubelet with no IPv4 address. */
export function choosesKubeletAddress(patch: unknown, node: CastleNode): boolean {
  const subnets = getList(patch, KUBELET_SUBNETS);
  return (
    subnets.length > 0 &&
    [node, ...node.nics].some(({ address }) => address === undefined || isInSubnets(address, subnets))
  );
}

/** @param address with or without a prefix length */
export function isInSubnets(address: string, subnets: readonly unknown[]): boolean {
  const value = parseAddress(address.replace(/\/.*/, "")) ?? -1;
  return subnets
    .flatMap((subnet) => parseCidr(String(subnet)) ?? parseCidr(`${String(subnet)}/32`) ?? [])
    .some(({ base, last }) => base <= value && value <= last);
}

/** @param subnet IPv4 or IPv6; an address without a prefix length is a subnet of its own */
export function containsAddress(subnet: unknown, text: string): boolean {
  const [base = "", length] = String(subnet).split("/");
  const [address = ""] = text.split("/");
  const [family, bits] = isIP(base) === 4 ? (["ipv4", 32] as const) : (["ipv6", 128] as const);
  const prefix = Number(length ?? bits);
  if (isIP(base) === 0 || isIP(base) !== isIP(address) || !/^\d+$/.test(`${prefix}`) || prefix > bits)
    return false;
  const list = new BlockList();
  list.addSubnet(base, prefix, family);
  return list.check(address, family);
}
