import type { Castle } from "./castle.ts";
import { controlPlanes } from "./control-planes.ts";

/** Notes on trade-offs in castle.yaml, with the keys that change them. */
export function notes(castle: Castle): readonly string[] {
  const { vip, vipWarden } = castle.network;
  const planes = controlPlanes(castle).length;
  if (planes < 2 || vip === undefined) return [];
  return [
    vipWarden === undefined
      ? `if a control plane fails, the VIP ${vip} can be unreachable for up to 60 s: castle and the nodes keep working, but kubectl waits (set registry or network.vipWarden to reduce this to 5 s with vip-warden)`
      : `the static pod vip-warden (${vipWarden}) runs on each of ${planes} control planes, so the VIP ${vip} fails over within 5 s (with network.vipWarden: off, Talos takes up to 60 s)`,
  ];
}
