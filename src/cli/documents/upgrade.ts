import { z } from "zod";
import { claimShape } from "../../cluster/backup/files/claims.ts";
import { verificationLevel } from "./backup.ts";
import { finding } from "./doctor.ts";

export const upgradeDocuments = {
  CastleUpgradePaused: z
    .object({ castle: z.string() })
    .meta({ description: "castle upgrade --pause: the running upgrade stops before the next node" }),
  CastleUpgradeUndone: z
    .object({
      castle: z.string(),
      done: z.boolean().meta({ description: "False with --dry-run" }),
      nodes: z
        .array(
          z.object({
            name: z.string(),
            from: z.string(),
            to: z.string(),
            extensions: z
              .literal(true)
              .optional()
              .meta({ description: "The node's previous extensions are restored" }),
          }),
        )
        .meta({
          description: "The nodes to roll back, in order, with their Talos versions before and after",
        }),
      warnings: z.array(z.object({ message: z.string(), hint: z.string().optional() })),
    })
    .meta({ description: "castle upgrade --undo: rolls back the last Talos upgrade step" }),
  CastleUpgrade: z
    .object({
      castle: z.string(),
      done: z.boolean().meta({ description: "False with --dry-run" }),
      targets: z.object({ talos: z.string(), kubernetes: z.string() }),
      steps: z.array(
        z.object({
          id: z.string().meta({ description: "For example talos-1.12 or kubernetes-1.35" }),
          product: z.enum(["talos", "kubernetes"]),
          from: z
            .array(z.string())
            .meta({ description: "The running versions; several after an interruption" }),
          to: z.string(),
          nodes: z.array(z.string()).meta({ description: "In the order in which they are upgraded" }),
          minutes: z.int().meta({ description: "A rough estimate" }),
          breakages: z.array(z.string()).meta({ description: "Known breaking changes of this step" }),
        }),
      ),
      agentDevices: z.object({ add: z.array(z.string()), remove: z.array(z.string()) }).meta({
        description: "The nodes that need the guest agent's device first, and those that lose it afterwards",
      }),
      obstacles: z.array(finding).meta({
        description: "With --dry-run: problems that block the upgrade",
      }),
      spare: z.string().optional().meta({ description: "With --surge and --dry-run: the temporary worker" }),
      backup: z
        .object({
          proved: z.boolean(),
          reason: z.string().optional().meta({ description: "Why it is not verified, or only its data" }),
          level: verificationLevel.optional(),
          claims: z.array(claimShape).optional().meta({ description: "Absent if unknown" }),
        })
        .optional()
        .meta({ description: "The backup before the first step" }),
      rehearsal: z
        .object({
          findings: z.array(finding).meta({ description: "Problems found on the twin" }),
          untried: z
            .array(z.string())
            .meta({ description: "Workloads that were not running on the twin before the upgrade" }),
          workloads: z
            .object({ tested: z.int(), total: z.int() })
            .meta({ description: "A workload is tested if it was ready on the twin before the upgrade" }),
          objects: z.int().meta({ description: "How many objects were compared" }),
          volumes: z.array(
            z.object({
              claim: z.string().meta({ description: "NAMESPACE/CLAIM" }),
              restored: z.boolean().meta({ description: "The twin had its data" }),
              bytes: z.int().meta({ description: "How much was restored" }),
              reason: z.string().optional().meta({ description: "Why it was not restored" }),
            }),
          ),
        })
        .optional()
        .meta({ description: "With --rehearse" }),
      warnings: z.array(z.object({ message: z.string(), hint: z.string().optional() })),
    })
    .meta({ description: "castle upgrade" }),
} as const;
