import { z } from "zod";
import { claimState } from "../../cluster/volumes/documents.ts";

const object = z.string().describe("KIND NAMESPACE/NAME, or KIND NAME");
const subject = z.object({
  object,
  place: z.string().optional().describe("FILE:LINE, relative to the repository"),
  cluster: z.string().optional().describe("Set if the repository has several clusters"),
});
const alarm = subject.extend({
  accept: z
    .string()
    .optional()
    .describe("The value for --accept or Castle-Accept; absent if the entry does not affect the exit code"),
  isAccepted: z.boolean().optional(),
});

const dataChange = alarm.extend({
  fate: z
    .enum(["deleted", "recreated", "left-behind", "kept"])
    .describe("left-behind: its application goes on without it; kept: it outlives its removal"),
  reason: z.string(),
  steps: z.array(z.string()).describe("The safe order of commits"),
  claims: z
    .array(z.object({ namespace: z.string(), name: z.string().optional() }))
    .describe("Without a name, all claims of the namespace. A name can end with *"),
  volumes: z
    .array(claimState.extend({ reclaimPolicy: z.string().optional() }))
    .describe("The claims with their backups. A name with * stands for claims that were not found"),
});

const notes = z.array(
  z.object({
    object,
    message: z.string(),
    log: z.string().optional().describe("May contain real data; do not publish it"),
  }),
);
const stage = z.object({ outcome: z.enum(["passed", "failed", "untested"]), failures: notes });

export const diffDocuments = {
  RepositoryDiff: z
    .object({
      base: z.object({ name: z.string(), commit: z.string().describe("Its merge base with HEAD") }),
      changedFiles: z.int(),
      hasOwners: z
        .boolean()
        .optional()
        .describe("Whether a Flux or Argo CD object was found; absent if no file changed"),
      data: z.array(dataChange),
      problems: z.array(
        alarm.extend({
          rule: z.enum(["refused", "database-major", "ignored-value", "lost-variable", "build-fails"]),
          message: z.string(),
          fix: z.string(),
        }),
      ),
      restarts: z.array(subject.extend({ reason: z.string() })),
      images: z.array(
        subject.extend({ container: z.string(), from: z.string().nullable(), to: z.string().nullable() }),
      ),
      objects: z.array(
        subject.extend({
          change: z.enum(["added", "removed", "changed", "moved"]),
          owner: z.string(),
          fields: z.array(z.string()).describe("Paths of the fields that differ, without values"),
        }),
      ),
      findings: z
        .array(subject.extend({ message: z.string(), fix: z.string().optional() }))
        .describe("Findings of the doctor that the base does not have"),
      unrendered: z.array(
        alarm.extend({
          reason: z.string(),
          isAffected: z.boolean().describe("The change affects it, so its result is unknown"),
        }),
      ),
      unmatched: z.array(z.string()).describe("Values of --accept and Castle-Accept that match no entry"),
      rehearsal: z
        .union([
          z.object({
            backup: z.object({ name: z.string(), taken: z.string().describe("ISO 8601, UTC") }),
            namespaces: z.array(z.string()).describe("Those whose pods ran on the twin"),
            passed: notes,
            untested: notes,
            change: stage,
            revert: stage,
          }),
          z.object({ skipped: z.string() }),
        ])
        .optional(),
    })
    .describe("castle diff"),
};
