import { z } from "zod";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { listOf } from "../../../clients/kubernetes/model/meta.ts";
import type { Castle } from "../../../spec/castle.ts";
import { getAt } from "../../../spec/config-tree.ts";
import { listUserPatches } from "../../../spec/patch-translation.ts";
import { listMounts } from "../volumes/claims/mounts.ts";
import { HOST } from "../volumes/claims/temporary-pods.ts";
import type { Copy } from "../volumes/claims/volume-content.ts";
import type { RecoveryHold } from "../volumes/holds.ts";
import { DISK_PATH } from "../../../formats/cluster/data-disk.ts";
import { formatClaim } from "../../../manifests/platform/storage/layout.ts";
import { runInMover } from "../../volumes/mover.ts";
import type { RecoverySession } from "./recovery-session.ts";

/** Without its disk, the folder would look empty, and the disk would later hide the restored data. */
export async function createFolder(
  { api, castle, pods, signal }: RecoverySession,
  { node, path, disk }: { readonly node: string; readonly path: string; readonly disk: string | undefined },
): Promise<void> {
  const needed = [DISK_PATH, disk, ...listUserDisks(castle, node)].find(
    (one) => one !== undefined && one !== "/var" && `${path}/`.startsWith(`${one}/`),
  );
  if (needed !== undefined && !(await listMounts(pods, node)).includes(needed))
    throw new CastleError("volume/not-mounted", { message: `${needed} is not mounted on ${node}` });
  const via = { pod: await pods.provideMover(node) };
  await runInMover(api, {
    node,
    via,
    script: '[ -e "$1" ] || mkdir -p -m 0777 "$1"',
    args: [HOST + path],
    signal,
  });
}

/** Returns the mount point that the folder had at the backup. Undefined, for any disk, if the user has named the source. */
export function findDisk({ claim, recovery }: RecoveryHold, copy: Copy | undefined): string | undefined {
  return recovery.source === undefined && copy?.claim === formatClaim(claim)
    ? copy.source?.mountPoint
    : undefined;
}

/** Where the node's configuration mounts disks. */
export function listUserDisks(castle: Castle, name: string): readonly string[] {
  const node = castle.nodes.find((one) => one.name === name);
  return (node === undefined ? [] : listUserPatches(castle, node)).flatMap(({ content }) => {
    const isVolume = /^(?:User|Existing)VolumeConfig$/.test(String(getAt(content, "kind")));
    if (isVolume)
      return getAt(content, "volumeType") === "directory" ? [] : `/var/mnt/${String(getAt(content, "name"))}`;
    const disks = disksShape.safeParse(getAt(content, "machine.disks")).data ?? [];
    return disks.flatMap(({ partitions }) => partitions.map(({ mountpoint }) => mountpoint));
  });
}

const disksShape = z.array(z.object({ partitions: listOf(z.object({ mountpoint: z.string() })) }));
