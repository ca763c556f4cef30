import { z } from "zod";

const optional = z.string().optional();

const variables = z
  .array(z.string())
  .optional()
  .meta({ description: "The environment variables that placeholders in castle.yaml have read, if any" });

/** For the commands that read placeholders and have no plan. */
export const valueFields = { notes: z.array(z.string()).optional(), variables };

const values = z
  .array(z.object({ name: z.string(), from: z.string(), to: z.string() }))
  .meta({ description: "Each setting that differs, with its old and new value" });

export const machineChange = z.object({
  address: z.string().meta({ description: "The Terraform resource address" }),
  title: z.string(),
  attributes: z.array(z.string()).meta({ description: "The provider's attributes that differ" }),
  values,
  restarts: z.boolean().meta({ description: "The change restarts the machine" }),
});

export const nodePlan = z.object({
  name: z.string(),
  change: z.enum(["configure", "reconfigure", "none", "foreign", "unknown"]),
  differences: z.array(z.string()).meta({ description: "Paths in the machine configuration" }),
  values: values.optional(),
  labelsAndTaints: values.optional().meta({ description: "Changes to its Node object" }),
  restarts: z.boolean().optional().meta({ description: "With reconfigure: the node restarts" }),
  restartedComponents: z
    .array(z.string())
    .optional()
    .meta({ description: "The components of Kubernetes that restart although the node does not" }),
  deferred: z.string().optional().meta({ description: "Why castle up does not apply the differences" }),
  reason: z.string().optional(),
  talos: z.object({ running: z.string(), wanted: z.string() }).optional(),
  kubernetes: z.object({ running: z.string(), wanted: z.string() }).optional(),
});

export const changePlan = z
  .object({
    effects: z.array(
      z.object({
        kind: z.string().meta({ description: "Listed in docs/plans.md" }),
        node: optional,
        partitions: z.array(z.string()).optional(),
        temporary: z.literal(true).optional(),
        disk: optional,
        key: optional,
        claim: optional,
        volume: optional,
        name: optional,
        folder: optional,
        snapshot: optional,
        taken: optional,
        backup: optional,
        ifEmpty: z.literal(true).optional(),
        deferred: z.literal(true).optional(),
        origin: optional,
      }),
    ),
    refusals: z.array(z.object({ code: z.string(), message: z.string(), hint: optional })),
    notes: z.array(z.string()),
    variables,
  })
  .optional()
  .meta({ description: "What the command does, and why it is refused; the same with and without --dry-run" });

/** The documents of commands that change a cluster; `createCommand` adds the plan to them. */
export const CHANGE_KINDS: ReadonlySet<string> = new Set([
  "AppAdded",
  "AppRemoved",
  "CastleAdopted",
  "CastleGone",
  "CastleLeft",
  "CastleMove",
  "CastlePlan",
  "CastleRaised",
  "CastleReset",
  "CastleRestored",
  "CastleStarted",
  "CastleStopped",
  "CastleUpgrade",
  "CastleUpgradeUndone",
  "CredentialIssued",
  "CredentialRotated",
  "Ghosts",
  "GhostsCured",
  "MaintenanceEnded",
  "MaintenanceStarted",
  "NodesRebooted",
  "VolumeDeleted",
  "VolumeMoved",
  "VolumeRestoreCanceled",
  "VolumeRestored",
]);
