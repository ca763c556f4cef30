import { z } from "zod";
import { extraDisks } from "../../clients/machines/documents.ts";
import { plannedMachine } from "../../cluster/plan/documents.ts";
import { quorumStatus } from "../../cluster/infrastructure/documents.ts";
import { warningsWithIds } from "../../support/documents.ts";

export const nodeChangeDocuments = {
  CastleMove: z
    .object({
      castle: z.string(),
      verb: z.enum(["replace", "scale", "shift", "reset", "rebuild"]),
      done: z.boolean().describe("False with --dry-run"),
      allowed: z.boolean().describe("Quorum and network allow it"),
      edit: z.array(z.string()).describe("Lines of castle.yaml that are removed (-) and added (+)"),
      machines: z.array(plannedMachine),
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
      lost: z.array(z.string()).describe("Persistent volumes whose data is deleted"),
      extraDisks,
      occupied: z.array(z.object({ who: z.string(), address: z.string(), occupant: z.string() })),
      records: z
        .array(z.object({ host: z.string(), address: z.string() }))
        .describe(
          "DNS records that castle cannot change, with the address that each site's host needs afterwards",
        ),
      notes: z.array(z.string()),
      milliseconds: z
        .object({
          ready: z.int().describe("Until all nodes were Ready, from the start of the final up phase"),
          all: z.int(),
        })
        .optional(),
      warnings: warningsWithIds,
    })
    .describe("castle replace, scale and shift; castle reset and rebuild with --dry-run"),
};
