import { z } from "zod";

const milliseconds = z.int().min(0).meta({ description: "Milliseconds" });

const quorumStatus = z.object({
  voters: z.int(),
  healthy: z.int(),
  quorum: z.int().meta({ description: "Votes needed for a majority" }),
  tolerance: z
    .int()
    .meta({ description: "Number of healthy voters that can fail; if negative, the number missing" }),
});

const ghost = z.object({
  class: z.enum(["G1", "G2", "G3", "G4", "G5", "G6", "G7", "G8"]),
  title: z.string(),
  subject: z.string().meta({ description: "A node's name, or a member's id" }),
  state: z.enum(["ghost", "joining"]),
  seconds: z.number().optional().meta({ description: "How long it has been joining" }),
  ghostAt: z
    .number()
    .optional()
    .meta({ description: "Seconds after which a joining member counts as a ghost" }),
  evidence: z.array(
    z.object({
      source: z.enum(["spec", "machine", "etcd", "discovery", "kubernetes", "hypervisor"]),
      fact: z.string(),
    }),
  ),
  cures: z.array(z.object({ kind: z.string(), text: z.string() })),
  quorum: z
    .array(
      z.object({
        step: z.enum(["interrupt", "remove", "add"]),
        member: z.string(),
        before: quorumStatus,
        during: quorumStatus,
        after: quorumStatus,
        verdict: z.enum(["safe", "outage", "end", "refused"]),
        reason: z.string(),
      }),
    )
    .meta({
      description: "The effect of each step of the fix on etcd's quorum, as if this were the only ghost",
    }),
  curable: z.boolean().meta({ description: "Quorum allows every step" }),
});

/** JSON documents of castle ghosts. */
export const ghostDocuments = {
  Ghosts: z
    .object({
      castle: z.string(),
      milliseconds: milliseconds.meta({ description: "From the first query to the result" }),
      quorum: z.object({
        state: z.enum(["holds", "leaderless", "lost", "unknown"]),
        standing: quorumStatus.optional(),
      }),
      ghosts: z.array(ghost),
      silent: z.array(z.string()).meta({ description: "Nodes that did not respond" }),
      voteless: z.array(z.string()).meta({
        description: "Control planes that are not voting, although no known ghost prevents it",
      }),
      alarms: z
        .array(z.object({ node: z.string(), alarm: z.string() }))
        .meta({ description: "Active etcd alarms" }),
      waysOut: z
        .array(z.object({ command: z.string(), loses: z.string() }))
        .meta({ description: "If quorum is lost: the commands that restore the cluster" }),
    })
    .meta({ description: "castle ghosts; exit code 3 if there are ghosts or quorum is lost" }),
  GhostsCured: z
    .object({
      castle: z.string(),
      milliseconds: z.object({
        verdict: milliseconds,
        cure: milliseconds.meta({ description: "Until every control plane that responds votes again" }),
      }),
      cured: z.array(z.object({ class: z.string(), subject: z.string(), milliseconds })),
      left: z.array(ghost).meta({ description: "Ghosts that castle cannot repair; exit code 3" }),
      waiting: z.array(z.string()).meta({ description: "Control planes that do not vote yet; exit code 3" }),
    })
    .meta({ description: "castle ghosts --cure" }),
} as const;
