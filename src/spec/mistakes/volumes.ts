import { getAt, getMapping } from "../config-tree.ts";
import { isContainer } from "../driver.ts";
import { OTHER_DISK, parseVolumeSize } from "../volume-documents.ts";
import type { Mistake, Subject } from "./mistake.ts";
import { listDocuments } from "./node-config.ts";
import { GIB } from "../../support/units.ts";

/** Talos creates EPHEMERAL before the user's volumes, and never shrinks a partition. */
export function checkVolumes({ castle, node, config, quote }: Subject): readonly Mistake[] {
  // The partitions of an adopted machine exist.
  if (isContainer(castle, node) || node.adopted !== undefined) return [];
  const hasOneDisk =
    node.metal === undefined &&
    node.storage === undefined &&
    node.disks.length + node.pci.length + node.usb.length === 0;
  const isOnSystemDisk = (match: unknown) =>
    typeof match === "string" &&
    !OTHER_DISK.test(match) &&
    (hasOneDisk || (/\bsystem_disk\b(?!\s*!=)/.test(match) && !match.includes("||")));
  const ephemeral = listDocuments(config, "VolumeConfig").find(({ name }) => name === "EPHEMERAL");
  if (!isOnSystemDisk(getAt(ephemeral, "provisioning.diskSelector.match") ?? "system_disk")) return [];
  const limit = getAt(ephemeral, "provisioning.maxSize");
  const disk = node.metal === undefined ? node.disk * GIB : Infinity;
  let free = disk - measureLimit(limit, disk);
  return listDocuments(config, "UserVolumeConfig", "RawVolumeConfig", "SwapVolumeConfig").flatMap(
    (volume) => {
      const { diskSelector, minSize = 0 } = getMapping(volume, "provisioning");
      if (
        (volume["volumeType"] ?? "partition") !== "partition" ||
        !isOnSystemDisk(getAt(diskSelector, "match"))
      )
        return [];
      free -= parseVolumeSize(minSize) || 0;
      const isFilled = limit === undefined || limit === "100%";
      if (!isFilled && !(free <= 0)) return [];
      return {
        id: "volume-without-room",
        message: `the volume ${quote(volume["name"])} gets no room on the system disk: ${isFilled ? "EPHEMERAL fills it" : `EPHEMERAL's maxSize and the volumes' minSize exceed its ${node.disk}GiB`}`,
        hint: "before the machine is created, limit EPHEMERAL with provisioning.maxSize in a VolumeConfig, or put the volume on another disk",
        words: [String(volume["kind"]), String(volume["name"])],
      };
    },
  );
}

/** A limit is a size or a percentage. If it is negative, it is what stays free. */
function measureLimit(limit: unknown, disk: number): number {
  const [, minus, amount = "", percent] = /^(-?)(.*?)(%?)$/.exec(String(limit)) ?? [];
  const bytes = percent ? (disk * Number(amount)) / 100 : parseVolumeSize(amount);
  return minus ? disk - bytes : bytes;
}
