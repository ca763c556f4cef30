import type { CatalogueEntry } from "../exit-code.ts";

export const volumeErrors = {
  "volume/ambiguous": { exit: 2, meaning: "Several volumes match the name." },
  "volume/busy": { exit: 1, meaning: "Another operation on the volume is running or unfinished." },
  "volume/disk-full": { exit: 1, meaning: "A data disk is full." },
  "volume/duplicate": { exit: 1, meaning: "Several data disks have a volume for the same claim." },
  "volume/failed": { exit: 1, meaning: "A command on a data disk failed." },
  "volume/in-use": { exit: 1, meaning: "Pods still use the volume." },
  "volume/no-storage": { exit: 2, meaning: "The cluster or the node has no data disk." },
  "volume/node-has-data": { exit: 1, meaning: "A node that would be removed holds volumes." },
  "volume/not-found": { exit: 1, meaning: "The volume does not exist." },
  "volume/not-mounted": { exit: 1, meaning: "A node's data disk is not mounted." },
  "volume/not-restored": { exit: 1, meaning: "A claim is still waiting for its data." },
  "volume/unreachable": { exit: 4, meaning: "A node's data disk cannot be reached." },
} as const satisfies Record<string, CatalogueEntry>;
