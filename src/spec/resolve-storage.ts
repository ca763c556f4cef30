import type { Castle, CastleNode } from "./castle.ts";
import type { Draft } from "./draft.ts";
import { listPoolSections } from "./edit/pool-section.ts";
import { known } from "./known.ts";
import type { Spec } from "./schema.ts";
import { parseSize } from "./size.ts";
import { minorOf } from "./versions.ts";

/** Gives the nodes their data disks. It runs after the patches are read, which can open control planes for workloads. */
export function addStorage(castle: Castle, spec: Spec, draft: Draft): Castle {
  const nodes = castle.nodes.map((node) => addDisk(node, spec));
  if (nodes.some(({ storage }) => storage !== undefined)) {
    checkEncryption(castle, draft);
    checkVersions(castle, draft);
  } else if (spec.storage !== undefined) {
    draft.problem(["storage"], {
      message: "storage is set, but no node gets a data disk",
      hint: "add a virtual machine as a worker whose storage is not off, or set nodes.controlPlanes.workloads: true",
      part: "key",
    });
  }
  return { ...castle, nodes };
}

function addDisk(node: CastleNode, spec: Spec): CastleNode {
  if (node.metal !== undefined) return node;
  const pool = listPoolSections(spec).get(node.pool)?.storage;
  const disk = spec.nodes?.overrides?.[node.name]?.storage ?? pool ?? (node.workloads ? spec.storage : "off");
  if (disk === undefined || disk === "off") return node;
  const inherited = { ...spec.storage, ...(pool !== "off" && pool) };
  return { ...node, storage: { ...inherited, ...disk, size: known(parseSize(disk.size)) / 1024 } };
}

/** Data disks always get the static key, which is part of the machine configuration in STATE. */
function checkEncryption({ disks }: Castle, draft: Draft): void {
  if (disks?.encryption === undefined || disks.encryption.key === "static" || disks.encryption.state) return;
  draft.problem(["disks", "encryption", "key"], {
    message: "disks.encryption.key is tied to a machine, but data disks outlive their machines",
    hint: "set disks.encryption.state: true, so that this key protects a stored key for the data disks; or use key: static",
  });
}

function checkVersions(castle: Castle, draft: Draft): void {
  for (const [product, minor, feature] of [
    ["talos", 10, "user volumes in Talos"],
    ["kubernetes", 30, "admission policies in Kubernetes"],
  ] as const) {
    const { version } = castle[product];
    if (minorOf(version) >= minor) continue;
    draft.problem([product, "version"], {
      message: `${product}.version is ${version}, but storage needs the ${feature} 1.${minor} or newer`,
      hint: "upgrade first, then add storage",
    });
  }
}
