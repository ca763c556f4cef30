import type { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { type Area, type VolumeLocation, parseClaim } from "../../manifests/platform/storage/layout.ts";
import { runInMover } from "./mover.ts";

export interface VolumeFolder extends VolumeLocation {
  /** Space taken on the disk; undefined unless it was measured. */
  readonly bytes: number | undefined;
}

/** A node's data disk, with the folders in each of its areas. */
export interface Disk extends Readonly<Record<Area, readonly VolumeFolder[]>> {
  readonly node: string;
  readonly sizeBytes: number;
  readonly freeBytes: number;
}

export interface Inventory {
  readonly disks: readonly Disk[];
  /** These nodes may hold any volume. */
  readonly unreadable: readonly { readonly node: string; readonly error: CastleError }[];
}

export interface InventoryOptions {
  readonly nodes: readonly string[];
  /** Measures each folder, which visits every file. */
  readonly measure?: boolean;
  readonly signal: AbortSignal;
}

/** `find` fails on a folder that it cannot read, where a glob would report no data. `du` may see files vanish. */
const LIST = String.raw`
stat -f -c '%S %b %a' .
for area in volumes incoming replaced; do
  [ -d $area ] || continue
  folders=$(find $area -mindepth 2 -maxdepth 2 -type d)
  printf '%s\n' "$folders" | while IFS= read -r folder; do
    size=
    if [ "$1" = true ]; then size=$(du -sk "$folder" 2>/dev/null | cut -f1); fi
    printf '%s\t%s\n' "$size" "$folder"
  done
done`;

/** Reads the disks that can be reached, and names the others. */
export async function readInventory(api: KubernetesApi, options: InventoryOptions): Promise<Inventory> {
  const { nodes, measure = false, signal } = options;
  const results = await Promise.all(
    nodes.map(async (node) => {
      try {
        return parseDisk(
          node,
          await runInMover(api, { node, script: LIST, args: [String(measure)], signal }),
        );
      } catch (error) {
        if (isFailure(error)) return { node, error };
        throw error;
      }
    }),
  );
  return {
    disks: results.flatMap((result) => ("error" in result ? [] : [result])),
    unreadable: results.flatMap((result) => ("error" in result ? [result] : [])),
  };
}

/** Reads every disk. @throws as `runInMover` */
export async function readDisks(api: KubernetesApi, options: InventoryOptions): Promise<readonly Disk[]> {
  const { disks, unreadable } = await readInventory(api, options);
  if (unreadable[0] !== undefined) throw unreadable[0].error;
  return disks;
}

function parseDisk(node: string, output: string): Disk {
  const [first = "", ...lines] = output.split("\n");
  const [blockBytes = 0, blocks = 0, freeBlocks = 0] = first.split(" ").map(Number);
  const rows = lines
    .map((line) => line.split("\t"))
    .toSorted(([, one = ""], [, other = ""]) => one.localeCompare(other));
  const list = (area: Area) =>
    rows.flatMap(([size, path]) => {
      const claim = path?.startsWith(`${area}/`) ? parseClaim(path.slice(area.length + 1)) : undefined;
      return claim === undefined ? [] : [{ claim, node, bytes: size ? Number(size) * 1024 : undefined }];
    });
  return {
    node,
    sizeBytes: blocks * blockBytes,
    freeBytes: freeBlocks * blockBytes,
    volumes: list("volumes"),
    incoming: list("incoming"),
    replaced: list("replaced"),
  };
}
