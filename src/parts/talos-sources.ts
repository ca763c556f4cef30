export const talosTags = "tcell_minimal,grpcnotrace";
export const talosModule = "github.com/siderolabs/talos";

export interface ModuleSource {
  readonly module: string;
  readonly path: string;
}

export const hack = (path: string): ModuleSource => ({ module: talosModule, path: `hack/${path}` });

/** The parts in the root file system of a node, whether it is a container or a virtual machine. */
export const NODE_PIECES = ["machined", "talos-files", "containerd", "runc", "cni-plugins", "flannel-cni"];
