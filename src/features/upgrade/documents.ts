import { z } from "zod";
import { claimShape } from "../../cluster/backup/files/claims.ts";
import { verificationLevel } from "../backup/documents.ts";
import { finding } from "../../manifests/read/documents.ts";
import { type Infer, warnings } from "../../support/documents.ts";

export const upgradeDocuments = {
  CastleUpgradePaused: z
    .object({ castle: z.string() })
    .describe("castle upgrade --pause: the running upgrade stops before the next node"),
  CastleUpgradeUndone: z
    .object({
      castle: z.string(),
      done: z.boolean().describe("False with --dry-run"),
      nodes: z
        .array(
          z.object({
            name: z.string(),
            from: z
              .string()
              .describe(
                "The running version; equal to `to` if an interrupted run or Talos has already rolled it back",
              ),
            to: z.string(),
            extensions: z
              .literal(true)
              .optional()
              .describe(
                "The node's previous extensions are restored, so it restarts even if the version stays",
              ),
          }),
        )
        .describe("The nodes to roll back, in order, with their Talos versions before and after"),
      warnings,
    })
    .describe("castle upgrade --undo: rolls back the last Talos upgrade step"),
  CastleUpgrade: z
    .object({
      castle: z.string(),
      done: z.boolean().describe("False with --dry-run"),
      targets: z.object({ talos: z.string(), kubernetes: z.string() }),
      steps: z.array(
        z.object({
          id: z.string().describe("For example talos-1.12 or kubernetes-1.35"),
          product: z.enum(["talos", "kubernetes"]),
          from: z.array(z.string()).describe("The running versions; several after an interruption"),
          to: z.string(),
          nodes: z.array(z.string()).describe("In the order in which they are upgraded"),
          minutes: z.int().describe("A rough estimate"),
          breakages: z.array(z.string()).describe("Known breaking changes of this step"),
        }),
      ),
      agentDevices: z
        .object({ add: z.array(z.string()), remove: z.array(z.string()) })
        .describe("The nodes that need the guest agent's device first, and those that lose it afterwards"),
      obstacles: z.array(finding).describe("With --dry-run: problems that block the upgrade"),
      spare: z.string().optional().describe("With --surge and --dry-run: the temporary worker"),
      backup: z
        .object({
          proved: z.boolean(),
          reason: z.string().optional().describe("Why it is not verified, or only its data"),
          level: verificationLevel.optional(),
          claims: z.array(claimShape).optional().describe("Absent if unknown"),
        })
        .optional()
        .describe("The backup before the first step"),
      rehearsal: z
        .object({
          findings: z.array(finding).describe("Problems found on the twin"),
          incomplete: z.boolean().describe("There are findings"),
          detail: z.string().describe("A summary in one line"),
          untried: z
            .array(z.string())
            .describe("Workloads that were not running on the twin before the upgrade"),
          workloads: z
            .object({ tested: z.int(), total: z.int() })
            .describe("A workload is tested if it was ready on the twin before the upgrade"),
          objects: z.int().describe("How many objects were compared"),
          volumes: z.array(
            z.object({
              claim: z.string().describe("NAMESPACE/CLAIM"),
              restored: z.boolean().describe("The twin had its data"),
              bytes: z.int().describe("How much was restored"),
              reason: z.string().optional().describe("Why it was not restored"),
            }),
          ),
        })
        .optional()
        .describe("With --rehearse"),
      warnings,
    })
    .describe("castle upgrade"),
};

type Upgrade = Infer<typeof upgradeDocuments.CastleUpgrade>;
export type BackupSummary = NonNullable<Upgrade["backup"]>;
export type Rehearsal = NonNullable<Upgrade["rehearsal"]>;

/** Names of the nodes that need the guest agent's device before the installation, and of those that lose it afterward. */
export type DeviceChanges = Upgrade["agentDevices"];

/** A node that is rolled back to the Talos version in its other boot slot. */
export type UndoneNode = Infer<typeof upgradeDocuments.CastleUpgradeUndone>["nodes"][number];
