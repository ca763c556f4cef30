import { hideValues } from "../../clients/kubernetes/helm.ts";
import type { DoctorInput } from "./rule.ts";
import type { RuleFinding } from "../../manifests/read/finding.ts";
import { openCommand } from "../../manifests/read/remedy.ts";

/** Matches the objects that install a chart. Their findings cite the same FILE:LINE as those of the rendered objects. */
const RELEASE = /^(?:HelmRelease|Application(?:Set)?|Helm (?:chart|values))\b/;

/**
 * Adjusts the findings about objects that a Helm chart renders: the fix says to change the release's values, and values
 * from Secrets are hidden. Other findings are returned unchanged.
 */
export function traceToValues(
  { unseen = [] }: DoctorInput,
  found: readonly RuleFinding[],
): readonly RuleFinding[] {
  const charts = unseen.filter(({ isRendered }) => isRendered === true);
  return found.flatMap((one) => {
    const cited = charts.filter(({ origin }) => cites(one, origin));
    if (cited.length === 0 || RELEASE.test(one.object)) return [one];
    const chart = cited.find(({ origin }) => one.command === openCommand(origin));
    // Some rules also check the values. `tag: latest` is then reported for the release, and not again for its
    // Deployment.
    const isRepeated =
      chart !== undefined &&
      one.disease !== "refused-object" &&
      found.some(
        (other) => other.disease === one.disease && RELEASE.test(other.object) && cites(other, chart.origin),
      );
    if (isRepeated) return [];
    const secrets = cited.flatMap((each) => each.secrets ?? []);
    const hide = (text: string) =>
      text.replace(/^(\S+:\d+: )?(.*)/s, (_, place = "", rest) => `${place}${hideValues(rest, secrets)}`);
    const fix = [one.fix, chart && "a Helm chart renders this object, so change it in the release's values"];
    return [
      {
        ...one,
        object: hide(one.object),
        message: hide(one.message),
        evidence: one.evidence.map(hide),
        fix: hide(fix.filter(Boolean).join("; ")),
      },
    ];
  });
}

function cites({ evidence, command }: RuleFinding, origin: string): boolean {
  return command === openCommand(origin) || evidence.some((line) => line.includes(`${origin}: `));
}
