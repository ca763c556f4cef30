import { parse } from "yaml";
import { z } from "zod";
import { getAt } from "../../spec/config-tree.ts";
import type { BackupContents } from "./contents.ts";
import type { Castle } from "../../spec/castle.ts";

export const originShape = z.object({
  cluster: z.string().meta({ description: "The Talos cluster ID" }),
  hypervisor: z.string().meta({ description: "lab:NAME, proxmox:HOST, or none" }),
});

/**
 * The cluster that wrote a backup. Its name is not enough, because clusters with the same name can share a location.
 * Nor is its ID, because a lab that restores the backup gets the same one.
 */
export type Origin = Readonly<z.infer<typeof originShape>>;

export function nameHypervisor({ hypervisor }: Pick<Castle, "hypervisor">): string {
  if (hypervisor.kind === "none") return "none";
  return hypervisor.kind === "lab" ? `lab:${hypervisor.lab}` : nameProxmox(hypervisor.endpoint);
}

export function nameProxmox(endpoint: string): string {
  return `proxmox:${/^\w+:\/\/([^:/]+)/.exec(endpoint)?.[1]?.toLowerCase() ?? endpoint}`;
}

export function isLab({ hypervisor }: Pick<Origin, "hypervisor">): boolean {
  return hypervisor.startsWith("lab:");
}

/** For a backup that has no file with its origin, such as one from before 0.4.0: its castle.yaml names the hypervisor. */
export function readOrigin({ manifest: { castle, cluster }, spec }: BackupContents): Origin {
  const hypervisor = getAt(parse(spec, { merge: true, uniqueKeys: false }), "hypervisor");
  if (hypervisor === "none") return { cluster, hypervisor };
  const [endpoint, lab] = [getAt(hypervisor, "proxmox.endpoint"), getAt(hypervisor, "lab.name")];
  if (typeof endpoint === "string") return { cluster, hypervisor: nameProxmox(endpoint) };
  return { cluster, hypervisor: `lab:${typeof lab === "string" ? lab : castle}` };
}
