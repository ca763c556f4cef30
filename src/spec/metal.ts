/** A physical machine: its owner boots it, and castle neither creates nor deletes it. */
export interface MetalSettings {
  /** The path of the disk that Talos is installed on. */
  readonly disk: string;
}
