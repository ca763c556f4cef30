import type { RuleFinding } from "../../manifests/read/finding.ts";
import type { CheckResult } from "./documents.ts";

/** The health findings that no rule explains, so that symptoms are not reported twice. */
export function findUnexplained(
  checks: readonly CheckResult[],
  diagnoses: readonly RuleFinding[],
): readonly RuleFinding[] {
  const explained = new Set(diagnoses.flatMap(({ object, symptoms = [] }) => [object, ...symptoms]));
  return checks.flatMap(({ id, title, findings }) =>
    findings
      .filter(({ object }) => !explained.has(object))
      .map((finding) => ({
        disease: id,
        evidence: [`failed check: ${title}`],
        ...finding,
        ...extractCommand(finding.fix),
      })),
  );
}

/** A check's fix may be a command, or a sentence that begins with one: "castle status shows …". */
function extractCommand(fix: string | undefined): { readonly command?: string } {
  const command = /^castle .*?(?=$|[,;]| (?:shows|issues|provides) )/.exec(fix ?? "")?.[0];
  return command === undefined ? {} : { command };
}
