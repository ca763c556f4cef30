import { parse } from "yaml";
import { z } from "zod";
import { getAt } from "../../spec/config-tree.ts";
import type { BackupContents } from "./contents.ts";
import type { Castle } from "../../spec/castle.ts";
import { parseJson } from "../../support/json.ts";
import { sha256 } from "../../support/sha256.ts";

export const originShape = z.object({
  cluster: z.string().meta({ description: "The Talos cluster ID" }),
  hypervisor: z.string().meta({ description: "lab:NAME, proxmox:HOST, or none" }),
});

export const parentShape = z.object({
  lineage: z.string(),
  counter: z.int().optional().meta({ description: "Of the backup that was restored; 0 if it had none" }),
});

export const storedOriginShape = originShape.extend({
  lineage: z.string().optional(),
  parent: parentShape.optional(),
  /** Higher than that of every backup that the location had, or that the cluster remembered. */
  counter: z.int().optional(),
  /** The latest date among the backups without a counter that the location had. */
  follows: z.iso.datetime().optional(),
});

/**
 * Who wrote a backup, and its place in the order. The lineage identifies the cluster. Its name cannot, because clusters with
 * the same name can share a location. Nor can its ID, because a restored copy gets the same one.
 */
export type Origin = Readonly<z.infer<typeof storedOriginShape>> & { readonly lineage: string };

/** The lineage of a cluster that has recorded none, and of the backups of 0.6.0 and earlier releases. */
export function deriveLineage({ cluster, hypervisor }: z.infer<typeof originShape>): string {
  return sha256(`${cluster} ${hypervisor}`).slice(0, 16);
}

export function addLineage<T extends z.infer<typeof storedOriginShape>>(origin: T): T & Origin {
  return { ...origin, lineage: origin.lineage ?? deriveLineage(origin) };
}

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
export function readOrigin({ manifest: { castle, cluster }, spec, secrets }: BackupContents): Origin {
  const lineage = getAt(parseJson(secrets.get("backup-lineage")?.reveal() ?? ""), "id");
  const hypervisor = readHypervisor(castle, spec);
  return addLineage({ cluster, hypervisor, ...(typeof lineage === "string" && { lineage }) });
}

function readHypervisor(castle: string, spec: string): string {
  const hypervisor = getAt(parse(spec, { merge: true, uniqueKeys: false }), "hypervisor");
  if (hypervisor === "none") return hypervisor;
  const [endpoint, lab] = [getAt(hypervisor, "proxmox.endpoint"), getAt(hypervisor, "lab.name")];
  return typeof endpoint === "string"
    ? nameProxmox(endpoint)
    : `lab:${typeof lab === "string" ? lab : castle}`;
}
