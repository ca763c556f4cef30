import type { Castle } from "../../spec/castle.ts";
import { getLab } from "../../spec/lab.ts";
import { getArchitecture } from "../../spec/metal.ts";
import { machineArchitecture } from "../../support/architecture.ts";

/** The architecture of castle's own images: that of the first control plane. A lab's nodes run on this machine. */
export function nodeArchitecture(castle: Pick<Castle, "hypervisor" | "nodes">): "amd64" | "arm64" {
  return getLab(castle) === undefined ? getArchitecture(castle.nodes[0] ?? {}) : machineArchitecture();
}
