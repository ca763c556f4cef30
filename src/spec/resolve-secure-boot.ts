import type { Castle, CastleNode } from "./castle.ts";
import { listMembers } from "./checks/members.ts";
import { isMapping } from "./config-tree.ts";
import type { Draft } from "./draft.ts";
import { isContainer } from "./driver.ts";
import { formatPath, type Path } from "./problem.ts";
import { listUserPatches } from "./patch-translation.ts";

const ENCRYPTION_KEY: Path = ["disks", "encryption", "key"];

/**
 * Turns on secure boot where castle.yaml asks for it, or for a key in the TPM: Talos seals such a key to a signature that
 * only its secure boot images have.
 */
export function addSecureBoot(castle: Castle, draft: Draft): Castle {
  const members = new Map(listMembers(draft).map((member) => [member.name, member]));
  const nodes = castle.nodes.map((node): CastleNode => {
    const locate = (key: string) => members.get(node.name)?.locate(key).path ?? [];
    const cause = draft.is(locate("secureBoot"), true) ? locate("secureBoot") : findTpmKey(castle, node);
    if (cause === undefined || isContainer(castle, node)) return node;
    const reason = `${formatPath(cause)} needs secure boot on ${node.name}`;
    if (node.metal !== undefined || (node.adopted !== undefined && node.machine === "i440fx"))
      return { ...node, secureBoot: true };
    const conflicts = [
      node.firmware === "bios" && { key: "firmware", value: "uefi" },
      node.machine === "i440fx" && { key: "machine", value: "q35" },
      draft.is(locate("secureBoot"), false) && { key: "secureBoot", value: "true" },
    ].filter((conflict) => conflict !== false);
    for (const { key, value } of conflicts.filter((one) => draft.isIntact(locate(one.key)))) {
      const path = locate(key);
      draft.problem(path, {
        message: `${formatPath(path)} is ${String(draft.value(path))}, but ${reason}`,
        hint: `remove it, or set it to ${value}`,
      });
    }
    return { ...node, secureBoot: true, firmware: "uefi", machine: "q35" };
  });
  return { ...castle, nodes };
}

/** Where castle.yaml puts a key of this node into its TPM. */
function findTpmKey(castle: Castle, node: CastleNode): Path | undefined {
  if (castle.disks?.encryption?.key === "tpm") return ENCRYPTION_KEY;
  return listUserPatches(castle, node).find(({ content }) => hasTpmKey(content))?.origin.path;
}

/** In a volume's document, in machine.systemDiskEncryption, or in the value of a JSON patch. */
export function hasTpmKey(value: unknown): boolean {
  if (Array.isArray(value)) return value.some(hasTpmKey);
  if (!isMapping(value)) return false;
  const { tpm, slot = 0 } = value;
  const isKey =
    isMapping(tpm) && Number.isInteger(slot) && Object.keys(value).every((key) => KEY_FIELDS.has(key));
  return isKey || Object.values(value).some(hasTpmKey);
}

const KEY_FIELDS: ReadonlySet<string> = new Set(["slot", "tpm", "lockToState"]);
