import { z } from "zod";

const quorumStatus = z
  .object({ voters: z.int(), healthy: z.int(), quorum: z.int(), tolerance: z.int() })
  .meta({ description: "Votes in etcd; a negative tolerance is the number of missing votes" });

/** JSON documents of `castle replace`, `scale` and `shift`, and of `reset` and `rebuild` with --dry-run. */
export const extraDisks = z
  .array(
    z.object({
      node: z.string(),
      volume: z.string(),
      key: z.string().optional().meta({ description: "The Proxmox option that refers to it, if any" }),
    }),
  )
  .meta({ description: "Additional disks that are destroyed with their machines" });

export const nodeChangeDocuments = {
  CastleMove: z
    .object({
      castle: z.string(),
      verb: z.enum(["replace", "scale", "shift", "reset", "rebuild"]),
      done: z.boolean().meta({ description: "False with --dry-run" }),
      allowed: z.boolean().meta({ description: "Quorum and network allow it" }),
      edit: z
        .array(z.string())
        .meta({ description: "Lines of castle.yaml that are removed (-) and added (+)" }),
      machines: z.array(
        z.object({
          name: z.string(),
          address: z.string(),
          change: z.enum(["made", "deleted", "made anew", "moved", "wiped", "empty already"]),
          from: z.string().optional().meta({ description: "The previous address" }),
        }),
      ),
      quorum: z.array(
        z.object({
          what: z.string(),
          before: quorumStatus,
          during: quorumStatus,
          after: quorumStatus,
          verdict: z.enum(["safe", "outage", "end", "refused"]),
          reason: z.string(),
        }),
      ),
      lost: z.array(z.string()).meta({ description: "Persistent volumes whose data is deleted" }),
      extraDisks,
      occupied: z.array(z.object({ who: z.string(), address: z.string(), occupant: z.string() })),
      records: z.array(z.object({ host: z.string(), address: z.string() })).meta({
        description:
          "DNS records that castle cannot change, with the address that each site's host needs afterwards",
      }),
      notes: z.array(z.string()),
      milliseconds: z
        .object({
          ready: z
            .int()
            .meta({ description: "Until all nodes were Ready, from the start of the final up phase" }),
          all: z.int(),
        })
        .optional(),
      warnings: z.array(
        z.object({ id: z.string().optional(), message: z.string(), hint: z.string().optional() }),
      ),
    })
    .meta({ description: "castle replace, scale and shift; castle reset and rebuild with --dry-run" }),
} as const;
