import type { ImageRecipe } from "../clients/registry/recipe.ts";
import type { ADD_ONS } from "../manifests/platform/component.ts";
import type { Customization } from "../clients/talos/schematic.ts";
import type { Wheel } from "./wheel.ts";

/**
 * Parts grouped by purpose: machines and cluster, virtual machines, Cilium, volumes, the GitOps platform, or an add-on. A set is built
 * only if the cluster uses it.
 */
export type PartSet = "machines" | "vms" | "cilium" | "storage" | "platform" | (typeof ADD_ONS)[number];

/** A Go module in `parts/` whose requirements are pinned. */
export interface PinnedModule {
  /** Its folder. */
  readonly group: string;
  /** The release whose pins are used, from `RELEASE.mod` and `RELEASE.sum`; by default those of `go.mod`. */
  readonly release?: string;
}

/** How a part is produced. */
export type PartSource =
  /** Programs from a pinned Go module. */
  | (PinnedModule & {
      readonly kind: "go";
      /** File name → package. */
      readonly programs: Readonly<Record<string, string>>;
      readonly tags?: string;
      /** Besides `-s -w`. */
      readonly ldflags?: string;
      readonly cgo?: boolean;
      /** The source of a prebuilt binary. If the download fails, the program is built. */
      readonly wheel?: Wheel;
    })
  /** Files out of Go modules' sources: path in the part → module and path in it. Both end in a slash for a folder. */
  | (PinnedModule & {
      readonly kind: "module-files";
      readonly files: Readonly<Record<string, { readonly module: string; readonly path: string }>>;
    })
  /** A file that is only downloaded, never built. */
  | { readonly kind: "release"; readonly file?: Readonly<Record<"url" | "checksums", string>> }
  /** One C file in `parts/`, linked statically. */
  | { readonly kind: "c"; readonly file: string }
  /** A copy of the running Node.js with its libraries. */
  | { readonly kind: "host-node" }
  /** The layer that images with a Debian base share, as an OCI blob. */
  | { readonly kind: "image-base" }
  /** The certificates that Mozilla trusts, as one file: for images of programs that dial TLS. */
  | { readonly kind: "ca-certificates" }
  /** An OCI layout with Debian's nginx, made to serve a folder without root. */
  | { readonly kind: "nginx-base" }
  | { readonly kind: "image"; readonly recipe: ImageRecipe }
  | { readonly kind: "node-rootfs"; readonly baseRuntimeSpec: string; readonly criConfig?: string }
  /** Images as containerd unpacks them, below /var/lib/containerd. */
  | { readonly kind: "node-images"; readonly images: readonly NodeImage[] }
  /** The Talos installer with its tools, and the kernel and initramfs that it makes images from. */
  | { readonly kind: "vm-imager" }
  /** The keys that built images are signed with, for secure boot. */
  | { readonly kind: "vm-keys" }
  | ({ readonly kind: "vm-image" } & VmImage)
  /** A mirror folder for Terraform's CLI configuration. */
  | { readonly kind: "provider-mirror"; readonly address: string; readonly program: string };

/** The Talos in a disk image or an installer. */
export interface VmSystem {
  readonly platform: string;
  readonly kernelArgs: readonly string[];
  /** Default: that of the kernel arguments. The text of a pinned schematic is unknown. */
  readonly schematic?: { readonly id: string; readonly text?: string };
}

/** A disk image of Talos for virtual machines. One that castle builds comes with its installer. */
export interface VmImage extends VmSystem, Customization {
  /** Its address at the Image Factory. */
  readonly url: string;
  readonly secureBoot: boolean;
  /** Default: the same system as on the disk. */
  readonly installer?: VmSystem;
}

/** An image that every node starts with. */
export interface NodeImage {
  /** Name of the image's part. */
  readonly part: string;
  readonly repository: string;
  readonly tags: readonly string[];
  /** containerd's: `system` for what Talos itself runs, `k8s.io` for pods. */
  readonly namespace: "system" | "k8s.io";
}

/** A program, image or set of files that the lab needs. */
export interface Part {
  readonly name: string;
  readonly version: string;
  /** What it is for, in one line. */
  readonly purpose: string;
  readonly set: PartSet;
  readonly source: PartSource;
  /** Parts that it is made of. */
  readonly needs: readonly string[];
  /** Processor seconds of a build with empty caches, in the order of the catalogue: shared packages count once. */
  readonly seconds: number;
  /** Needed directly, not only as a dependency. */
  readonly wanted: boolean;
  /** One more tag under which the lab serves an image. Unlike those in its recipe, it does not affect the key. */
  readonly alias?: string;
}

/** A part as its recipe has it; without `seconds`, its cost is in `buildCosts`. */
export type PartRecipe = Omit<Part, "seconds"> & { readonly seconds?: number };

/** A module's pins file, relative to `parts/`. The hashes are in the `.sum` file next to it. */
export function pinsFile({ group, release }: PinnedModule): string {
  return `${group}/${release ?? "go"}.mod`;
}

/** The files with the pins that these parts are built with, each once. */
export function pinsFiles(parts: readonly Part[]): ReadonlySet<string> {
  return new Set(parts.flatMap(({ source }) => ("group" in source ? [pinsFile(source)] : [])));
}

/** The file of a part with one program; undefined if the part is a folder. */
export function singleProgram({ name, source }: Part): string | undefined {
  if (source.kind === "release") return name;
  if (source.kind === "c") return source.file.replace(/^.*\//, "").replace(/\.c$/, "");
  if (source.kind !== "go") return undefined;
  const names = Object.keys(source.programs);
  return names.length === 1 ? names[0] : undefined;
}

/** Whether the part runs on the machine that runs castle. All other programs run on the nodes. */
export function runsOnHost({ source, wanted }: Part): boolean {
  if (source.kind === "go") return wanted || source.group === "proxmox-provider";
  return source.kind === "release" || source.kind === "provider-mirror";
}

/** Whether a cluster works without this part, which cannot be made without Go. */
export function isOptional({ source }: Part): boolean {
  return source.kind === "node-images" || (source.kind === "image" && source.recipe.own === true);
}

/** False if the part can only be downloaded. */
export function isBuildable({ source, needs }: Part): boolean {
  return source.kind === "vm-image" ? needs.length > 0 : source.kind !== "release";
}

/** The fields of a part that needs no other, and is only built into others. */
export function leafPart(set: PartSet): Pick<PartRecipe, "set" | "needs" | "wanted"> {
  return { set, needs: [], wanted: false };
}
