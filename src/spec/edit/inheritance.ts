import type { Castle, CastleNode } from "../castle.ts";
import { statesAddress } from "../successor.ts";
import { type EditedSpec, parseOrThrow } from "./spec-edit.ts";
import { editYaml, type YamlChange } from "./yaml-edit.ts";

/**
 * Makes the nodes that an edit adds like an adopted one, and turns off DHCP for those that it gives an address.
 * @param running the cluster before the edit, as its machines are
 */
export function recordInheritance(edited: EditedSpec, running: Castle, file: string): EditedSpec {
  const { castle } = edited;
  const staying = running.nodes.filter((old) => castle.nodes.some(({ name }) => name === old.name));
  const changes = castle.nodes.flatMap((node): readonly YamlChange[] => {
    const old = staying.find(({ name }) => name === node.name);
    const entry = ["adopted", "nodes", node.name] as const;
    if (node.adopted === undefined) {
      const like = old === undefined ? findSibling(staying, node) : undefined;
      return like === undefined ? [] : [{ path: [...entry, "like"], value: like }];
    }
    const isStatic = node.adopted.dhcp === false || statesAddress(castle, old ?? node);
    return old?.address === node.address || isStatic || node.metal
      ? []
      : [{ path: [...entry, "dhcp"], value: false }];
  });
  if (changes.length === 0) return edited;
  const text = editYaml(edited.text, changes);
  return { text, castle: parseOrThrow(text, file, castle.files).castle };
}

/** The first adopted node of the pool, or of the control planes for an empty pool: `scale` removes these last. */
function findSibling(nodes: readonly CastleNode[], { pool, metal, driver }: CastleNode): string | undefined {
  const source = nodes.some((node) => node.pool === pool) ? pool : "controlPlanes";
  const sibling = nodes.find(
    (node) =>
      node.pool === source && node.adopted !== undefined && !node.metal === !metal && node.driver === driver,
  );
  return sibling?.adopted?.like ?? sibling?.name;
}
