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
