import { z } from "zod";
import { quorumStatus } from "../../cluster/infrastructure/documents.ts";
import { type Infer, milliseconds } from "../../support/documents.ts";

const ghost = z.object({
  class: z.enum(["G1", "G2", "G3", "G4", "G5", "G6", "G7", "G8"]),
  title: z.string(),
  subject: z.string().describe("A node's name, or a member's id"),
  state: z.enum(["ghost", "joining"]),
  seconds: z.number().optional().describe("How long it has been joining"),
  ghostAt: z.number().optional().describe("Seconds after which a joining member counts as a ghost"),
  evidence: z.array(
    z.object({
      source: z.enum(["spec", "machine", "etcd", "discovery", "kubernetes", "hypervisor"]),
      fact: z.string().describe("One fact, with the names and IDs in it"),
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
    .describe("The effect of each step of the fix on etcd's quorum, as if this were the only ghost"),
  curable: z.boolean().describe("Quorum allows every step"),
});

export const ghostDocuments = {
  Ghosts: z
    .object({
      castle: z.string(),
      milliseconds: milliseconds.describe("From the first query to the result"),
      quorum: z.object({
        state: z.enum(["holds", "leaderless", "lost", "unknown"]),
        standing: quorumStatus.optional(),
      }),
      ghosts: z.array(ghost),
      silent: z.array(z.string()).describe("Nodes that did not respond"),
      voteless: z
        .array(z.string())
        .describe("Control planes that are not voting, although no known ghost prevents it"),
      alarms: z.array(z.object({ node: z.string(), alarm: z.string() })).describe("Active etcd alarms"),
      waysOut: z
        .array(z.object({ command: z.string(), loses: z.string() }))
        .describe("If quorum is lost: the commands that restore the cluster"),
    })
    .describe("castle ghosts; exit code 3 if there are ghosts or quorum is lost"),
  GhostsCured: z
    .object({
      castle: z.string(),
      milliseconds: z.object({
        verdict: milliseconds,
        cure: milliseconds.describe("Until every control plane that responds votes again"),
      }),
      cured: z.array(z.object({ class: z.string(), subject: z.string(), milliseconds })),
      left: z.array(ghost).describe("Ghosts that castle cannot repair; exit code 3"),
      waiting: z.array(z.string()).describe("Control planes that do not vote yet; exit code 3"),
    })
    .describe("castle ghosts --cure"),
};

export type Evidence = Infer<typeof ghost>["evidence"][number];

/** A command that recovers a cluster after quorum loss, and the data that it loses. */
export type RecoveryOption = Infer<typeof ghostDocuments.Ghosts>["waysOut"][number];
