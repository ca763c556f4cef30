import { z } from "zod";
import { claimState } from "../../cluster/volumes/documents.ts";
import type { Infer } from "../../support/documents.ts";

const object = z.string().describe("KIND NAMESPACE/NAME, or KIND NAME");
const subject = z.object({
  object,
  place: z.string().optional().describe("FILE:LINE, relative to the repository"),
  cluster: z.string().optional().describe("Set if the repository has several clusters"),
});

/** What happens to an object that holds data. */
const dataChange = subject.extend({
  fate: z
    .enum(["deleted", "recreated", "left-behind", "kept"])
    .describe("left-behind: its application goes on without it; kept: it outlives its removal"),
  reason: z.string(),
  steps: z.array(z.string()).describe("The safe order of commits"),
  claims: z
    .array(z.object({ namespace: z.string(), name: z.string().optional() }))
    .describe("Without a name, all claims of the namespace. A name can end with *"),
});

/** Why the change will not work in a running cluster. */
const problem = subject.extend({
  rule: z.enum([
    "refused",
    "database-major",
    "ignored-value",
    "lost-variable",
    "build-fails",
    "missing-reference",
    "invalid-image",
  ]),
  message: z.string(),
  fix: z.string(),
});

/** Something that castle could not render, or not exactly. */
const unrendered = subject.extend({
  reason: z.string(),
  isAffected: z.boolean().describe("The change affects it, so its result is unknown"),
});

/** What the comparison of two trees finds. */
const report = z.object({
  data: z.array(dataChange),
  problems: z.array(problem),
  restarts: z.array(subject.extend({ reason: z.string() })),
  images: z.array(
    subject.extend({ container: z.string(), from: z.string().nullable(), to: z.string().nullable() }),
  ),
  objects: z.array(
    subject.extend({
      change: z.enum(["added", "removed", "changed", "moved"]),
      owner: z.string(),
      fields: z
        .array(z.string())
        .describe("Paths of the fields that differ, without values, which may be secret"),
      moreFields: z.int().optional().describe("The number of further fields that differ"),
    }),
  ),
  findings: z
    .array(subject.extend({ message: z.string(), fix: z.string().optional() }))
    .describe("Findings of the doctor that the base does not have"),
  unrendered: z.array(unrendered),
});

/** The fields of an entry that can fail the command. */
const acceptance = {
  accept: z
    .string()
    .optional()
    .describe("The value for --accept or Castle-Accept; absent if the entry does not affect the exit code"),
  isAccepted: z.boolean().optional(),
};

const volumes = z
  .array(claimState.extend({ reclaimPolicy: z.string().optional() }))
  .describe("The claims with their backups. A name with * stands for claims that were not found");

const note = z.object({
  object,
  message: z.string().describe("Contains no output of the application or of Flux"),
  log: z
    .string()
    .optional()
    .describe("A container's last lines, or Flux's error. May contain real data; do not publish it"),
});

const stage = z.object({
  outcome: z
    .enum(["passed", "failed", "untested"])
    .describe("untested: nothing failed, but a part of the change could not be tried"),
  failures: z.array(note),
});

const rehearsal = z.object({
  backup: z.object({ name: z.string(), taken: z.string().describe("ISO 8601, UTC") }),
  namespaces: z.array(z.string()).describe("Those whose pods ran on the twin"),
  passed: z.array(note).describe("The objects that work after the change, with what was observed"),
  untested: z.array(note),
  change: stage,
  revert: stage,
});

export const diffDocuments = {
  RepositoryDiff: z
    .object({
      base: z.object({
        name: z.string(),
        commit: z.string().describe("Its merge base with HEAD"),
        tip: z
          .string()
          .optional()
          .describe("Its newest commit, if that is another one; it is compared with the result of the merge"),
      }),
      earlier: z
        .array(z.object({ object, commit: z.string() }))
        .optional()
        .describe("Owners that do not build in the base, with the last commit in which they do"),
      changedFiles: z.int(),
      hasOwners: z
        .boolean()
        .optional()
        .describe("Whether a Flux or Argo CD object was found; absent if no file changed"),
      ...report.shape,
      data: z.array(dataChange.extend({ ...acceptance, volumes })),
      problems: z.array(problem.extend(acceptance)),
      unrendered: z.array(unrendered.extend(acceptance)),
      unmatched: z.array(z.string()).describe("Values of --accept and Castle-Accept that match no entry"),
      rehearsal: z.union([rehearsal, z.object({ skipped: z.string() })]).optional(),
    })
    .describe("castle diff"),
};

export type RepositoryDiff = Infer<typeof diffDocuments.RepositoryDiff>;
export type DiffReport = Infer<typeof report>;
export type DataChange = Infer<typeof dataChange>;
export type Problem = Infer<typeof problem>;
export type Unrendered = Infer<typeof unrendered>;
export type Restart = DiffReport["restarts"][number];
export type ImageChange = DiffReport["images"][number];
export type ObjectChange = DiffReport["objects"][number];
export type ChangeRehearsal = Infer<typeof rehearsal>;
export type RehearsalStage = Infer<typeof stage>;
export type RehearsalNote = Infer<typeof note>;

/** An entry that occurs several times is listed once. */
export function mergeReports(reports: readonly Partial<DiffReport>[]): DiffReport {
  const join = <T>(select: (one: Partial<DiffReport>) => readonly T[] | undefined) => [
    ...new Map(reports.flatMap((one) => select(one) ?? []).map((one) => [JSON.stringify(one), one])).values(),
  ];
  return {
    data: join(({ data }) => data),
    problems: join(({ problems }) => problems),
    restarts: join(({ restarts }) => restarts),
    images: join(({ images }) => images),
    objects: join(({ objects }) => objects),
    findings: join(({ findings }) => findings),
    unrendered: join(({ unrendered }) => unrendered),
  };
}
