import { z } from "zod";

const optional = z.string().optional();

const variables = z
  .array(z.string())
  .optional()
  .meta({ description: "The environment variables that placeholders in castle.yaml have read, if any" });

/** For the commands that read placeholders and have no plan. */
export const valueFields = { notes: z.array(z.string()).optional(), variables };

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
  "VolumeRestored",
]);
