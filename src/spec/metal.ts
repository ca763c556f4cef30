import { z } from "zod";
import type { Castle, CastleNode } from "./castle.ts";
import { section, text } from "./schema-parts.ts";

/** A physical machine: its owner boots it, and castle neither creates nor deletes it. */
export type MetalSettings = Readonly<z.infer<typeof metalSection>>;

/** A path under /dev, or properties that all have to match. */
export type DiskSelector = NonNullable<MetalSettings["disk"]>;

/** The `vmid` of a physical machine. */
export const NO_VM_ID = 0;

const diskSizePattern = /^(?:([<>]=) ?)?([1-9]\d{0,5}(?:\.\d{1,2})?) ?([GT])(i?)B$/;

export const diskPropertyPattern = /^[!-~](?:[ -~]{0,254}[!-~])?$/;

const property = (what: string) => text(diskPropertyPattern, `${what}, as castle plan lists it`);

const diskProperties = section({
  serial: property("a serial number in quotes").describe("The serial number."),
  wwid: property("a WWID").describe("The World Wide Identifier, such as eui.0025385b71b07e2f."),
  model: property("a model").describe("The model; * matches any text."),
  size: text(diskSizePattern, 'a size such as 512GB, or a limit such as "<= 1TB" or ">= 100GiB"').describe(
    'The size to within 2 percent, such as 512GB, or a limit such as "<= 1TB".',
  ),
}).partial();

const DISK_EXPECTED = "a path such as /dev/nvme0n1, or a section with serial, wwid, model or size";

export const metalSection = section({
  disk: z
    .union([text(/^\/dev\/[!-~]{1,250}$/, DISK_EXPECTED), diskProperties], { error: DISK_EXPECTED })
    .describe(
      "The disk to install Talos on: a path, a link in /dev/disk, or its properties. It must match exactly one disk. Without it, `castle plan` lists the disks, and nothing is installed.",
    ),
  architecture: z
    .enum(["amd64", "arm64"], { error: "amd64 or arm64" })
    .describe(
      "The architecture of the ISO and of castle's own images. Default: amd64, or arm64 with `overlay`.",
    ),
  overlay: section({
    name: text(/^[a-z][-\w]{0,63}$/, "the name of an overlay, such as rpi_generic").describe(
      "The overlay's name, such as rpi_generic.",
    ),
    image: text(
      /^[a-z][-a-z0-9]{0,63}\/[-a-z0-9]{1,64}$/,
      "an image such as siderolabs/sbc-raspberrypi",
    ).describe("The overlay's image, such as siderolabs/sbc-raspberrypi."),
  }).describe("The Image Factory overlay of a single-board computer."),
}).partial();

/** Without a name such as /dev/sda, which on another machine can be any disk. */
export function omitKernelName({ disk, ...others }: MetalSettings = {}): MetalSettings {
  const isKernelName = typeof disk === "string" && !disk.startsWith("/dev/disk/");
  return disk === undefined || isKernelName ? others : { ...others, disk };
}

export function listPhysical({ nodes }: Pick<Castle, "nodes">): readonly CastleNode[] {
  return nodes.filter(({ metal }) => metal !== undefined);
}

export function listVirtual({ nodes }: Pick<Castle, "nodes">): readonly CastleNode[] {
  return nodes.filter(({ metal }) => metal === undefined);
}

export function getArchitecture({ metal }: Pick<CastleNode, "metal">): "amd64" | "arm64" {
  return metal?.architecture ?? (metal?.overlay === undefined ? "amd64" : "arm64");
}

/** Vendors round the sizes of their disks. */
const SIZE_TOLERANCE = 0.02;

/** The smallest and the largest number of bytes that a selector's `size` matches. */
export function parseSizeRange(size: string): readonly [number, number] {
  const [, limit, number, prefix, binary] = diskSizePattern.exec(size) ?? [];
  const bytes = Number(number) * (binary ? 1024 : 1000) ** (prefix === "G" ? 3 : 4);
  return [
    limit === "<=" ? 0 : bytes * (1 - SIZE_TOLERANCE),
    limit === ">=" ? Number.MAX_SAFE_INTEGER : bytes * (1 + SIZE_TOLERANCE),
  ];
}
