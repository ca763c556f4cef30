import type { RuleFinding } from "../../manifests/read/finding.ts";
import type { HealthResult } from "./health.ts";

/** The findings of `castle health` that no diagnosis explains, so that symptoms are not reported twice. */
export function findUnexplained(
  results: readonly HealthResult[],
  diagnoses: readonly RuleFinding[],
): readonly RuleFinding[] {
  const explained = new Set(diagnoses.flatMap(({ object, symptoms = [] }) => [object, ...symptoms]));
  return results.flatMap(({ id, title, findings }) =>
    findings
      .filter(({ object }) => !explained.has(object))
      .map((finding) => ({ disease: id, evidence: [`failed check: ${title}`], ...finding })),
  );
}
