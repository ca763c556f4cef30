import { z } from "zod";
import { type Infer, variables } from "../../support/documents.ts";

const optional = z.string().optional();

export const changePlan = z
  .object({
    effects: z.array(
      z.object({
        kind: z.string().describe("Listed in docs/reference/effects.md"),
        node: optional,
        partitions: z.array(z.string()).optional(),
        temporary: z.literal(true).optional(),
        disk: optional,
        key: optional,
        claim: optional,
        volume: optional,
        name: optional,
        folder: optional,
        except: z.array(z.string()).readonly().optional(),
        snapshot: optional,
        taken: optional,
        backup: optional,
        ifEmpty: z.literal(true).optional(),
        deferred: z.literal(true).optional(),
        origin: optional,
        isSaved: z.literal(true).optional(),
        isRetained: z.literal(true).optional(),
      }),
    ),
    refusals: z.array(z.object({ code: z.string(), message: z.string(), hint: optional })),
    notes: z.array(z.string()),
    saved: z
      .array(
        z.object({
          claim: z.string(),
          snapshot: z.string(),
          taken: z.string(),
          backup: z.string(),
          undo: optional.describe(
            "For an overwritten claim or an orphaned folder: the command that brings this data back",
          ),
        }),
      )
      .optional()
      .describe(
        "The snapshots that the command, or an interrupted one, has taken before it destroyed their volumes",
      ),
    variables,
  })
  .optional()
  .describe("What the command does, and why it is refused; the same with and without --dry-run");

export const plannedMachine = z.object({
  name: z.string(),
  address: z.string(),
  change: z.enum(["made", "deleted", "made anew", "moved", "wiped", "empty already"]),
  from: z.string().optional().describe("The previous address"),
});

export type PlannedMachine = Infer<typeof plannedMachine>;
