/** An image that the lab's registry serves: its content and the names under which Talos pulls it. */
export interface ImageRecipe {
  /** Name of the part, and of the layout's folder. */
  readonly name: string;
  /** With the registry's host, as in the Talos and containerd's configuration. */
  readonly repository: string;
  readonly tags: readonly string[];
  /** Whether it is built on the Debian base (mount, iptables, cp) or from scratch. */
  readonly base: boolean;
  /** A custom first layer instead of the shared base. */
  readonly tree?: {
    readonly debian: DebianBase;
    /** Name of the part that is copied over Debian's files. Scripts at its top become executable. */
    readonly files?: string;
    /** Path → target. */
    readonly links: Readonly<Record<string, string>>;
  };
  /** Path in the image → name of the part that it is a copy of. */
  readonly programs: Readonly<Record<string, string>>;
  readonly entrypoint: readonly string[];
  readonly user?: string;
  readonly command?: readonly string[];
  readonly workingDirectory?: string;
  readonly environment?: Readonly<Record<string, string>>;
  /** Folders that any user may write to, besides /tmp; with or without a volume over them. */
  readonly folders?: readonly string[];
  /** Whether Mozilla's certificates are in it, without the Debian base. */
  readonly certificates?: boolean;
  /** Compressed in the registry: one machine pulls it, once, in the background. */
  readonly compressed?: boolean;
  /** Castle's own: there is no official image to pull. */
  readonly own?: boolean;
}

/** A minimal Debian userland: which packages it is unpacked from and what of them is left out. */
export interface DebianBase {
  readonly packages: readonly string[];
  /**
   * Paths below the tree that nothing on a node reads: manuals, translations, tools with libraries of their own. They are
   * written for amd64 and translated for arm64.
   */
  readonly drop: readonly string[];
}
