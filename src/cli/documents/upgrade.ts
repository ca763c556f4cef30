import { z } from "zod";
import { finding } from "./doctor.ts";

export const upgradeDocuments = {
  CastleUpgradePaused: z
    .object({ castle: z.string() })
    .meta({ description: "castle upgrade --pause: the running upgrade stops before the next node" }),
  CastleUpgradeUndone: z
    .object({
      castle: z.string(),
      done: z.boolean().meta({ description: "False: with --dry-run, nothing was changed" }),
      nodes: z
        .array(
          z.object({
            name: z.string(),
            from: z.string(),
            to: z.string(),
            extensions: z
              .literal(true)
              .optional()
              .meta({ description: "The node gets its earlier extensions back" }),
          }),
        )
        .meta({ description: "The nodes that go back, in order, with their Talos before and afterwards" }),
      warnings: z.array(z.object({ message: z.string(), hint: z.string().optional() })),
    })
    .meta({ description: "castle upgrade --undo: the last step of Talos is taken back" }),
  CastleUpgrade: z
    .object({
      castle: z.string(),
      done: z.boolean().meta({ description: "False: with --dry-run, nothing was changed" }),
      targets: z.object({ talos: z.string(), kubernetes: z.string() }),
      steps: z.array(
        z.object({
          id: z.string().meta({ description: "For example talos-1.12 or kubernetes-1.35" }),
          product: z.enum(["talos", "kubernetes"]),
          from: z
            .array(z.string())
            .meta({ description: "The versions that run; several after an interruption" }),
          to: z.string(),
          nodes: z.array(z.string()).meta({ description: "In the order in which they are upgraded" }),
          minutes: z.int().meta({ description: "A rough estimate" }),
          breakages: z.array(z.string()).meta({ description: "What this step is known to break" }),
        }),
      ),
      agentDevices: z.object({ add: z.array(z.string()), remove: z.array(z.string()) }).meta({
        description: "The nodes that need the guest agent's device first, and those that lose it afterwards",
      }),
      obstacles: z.array(finding).meta({
        description: "With --dry-run: what would stop the upgrade halfway, so that it does not start",
      }),
      spare: z
        .string()
        .optional()
        .meta({ description: "With --surge and --dry-run: the worker that is there meanwhile" }),
      backup: z
        .object({
          proved: z.boolean(),
          reason: z.string().optional().meta({ description: "Why it is not proved" }),
        })
        .optional()
        .meta({ description: "Whether the backup before the first step is restored elsewhere and compared" }),
      rehearsal: z
        .object({
          findings: z.array(finding).meta({ description: "What went wrong on the twin; empty: nothing" }),
          untried: z
            .array(z.string())
            .meta({ description: "Workloads that did not run on the twin before the upgrade either" }),
          objects: z.int().meta({ description: "How many objects were compared" }),
        })
        .optional()
        .meta({ description: "With --rehearse" }),
      warnings: z.array(z.object({ message: z.string(), hint: z.string().optional() })),
    })
    .meta({ description: "castle upgrade" }),
} as const;
