import type { ruleFinding, finding } from "./documents.ts";
import type { Infer } from "../../support/documents.ts";

/** A problem in the cluster. It is not thrown: `castle health` prints it and exits with code 3. */
export type Finding = Infer<typeof finding>;

/** A finding with the evidence for its cause. */
export type RuleFinding = Infer<typeof ruleFinding>;

export function criticalFinding(object: string, message: string, fix: string): Finding {
  return { severity: "critical", object, message, fix };
}
