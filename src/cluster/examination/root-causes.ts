import { isPlatform, nameApplication } from "./checks/application-name.ts";
import type { FindingBody, DoctorInput } from "./rule.ts";
import type { RuleFinding } from "../../manifests/read/finding.ts";
import { objectName } from "../../manifests/read/objects/manifest.ts";
import { quoteMessage } from "../../support/quote.ts";
import { describeApplication } from "../../manifests/read/remedy.ts";

type Candidate = FindingBody & Pick<RuleFinding, "disease" | "evidence">;

/** One finding per cause. It lists the other objects that fail for that cause, and their applications. */
export function reduceToCauses(input: DoctorInput, candidates: readonly Candidate[]): readonly RuleFinding[] {
  const roots = findRoots(candidates);
  const manifests = new Map(input.manifests.map((one) => [objectName(one), one]));
  return candidates
    .filter((one) => roots.get(one) === one)
    .map((root) => {
      const { cause: _cause, explainedBy: _explainedBy, isOnlySymptom: _isOnlySymptom, ...finding } = root;
      const group = [root, ...candidates.filter((one) => roots.get(one) === root)];
      if (group.every((one) => one.cause === undefined)) return finding;
      const objects = [...new Set(group.flatMap(({ object, symptoms = [] }) => [object, ...symptoms]))];
      const symptoms = objects.slice(1);
      const applications = objects
        .flatMap((object) => manifests.get(object) ?? [])
        .flatMap((manifest) => describeApplication(input, manifest) ?? []);
      const manifest = manifests.get(root.object);
      const isApplication = manifest !== undefined && applications.length > 0 && !isPlatform(manifest);
      return {
        ...finding,
        ...(isApplication ? { application: nameApplication(manifest, input.manifests) } : {}),
        severity: group.some((one) => one.severity === "critical" && one.isOnlySymptom !== true)
          ? "critical"
          : "warning",
        message: quoteMessage(root.message),
        evidence: [
          ...root.evidence,
          ...(symptoms.length === 0 ? [] : [`also affects ${symptoms.join(", ")}`]),
          ...new Set(applications),
        ].map(quoteMessage),
        ...(symptoms.length === 0 ? {} : { symptoms }),
      };
    });
}

/** Maps each candidate to the one that is reported in its place. */
function findRoots(candidates: readonly Candidate[]): ReadonlyMap<Candidate, Candidate> {
  const roots = new Map<Candidate, Candidate>();
  const firstOfCause = new Map<string, Candidate>();
  const visited = new Set<Candidate>();
  // Returns undefined for an unexplained symptom or a cycle.
  const resolve = (one: Candidate): Candidate | undefined => {
    if (visited.has(one)) return roots.get(one);
    visited.add(one);
    const { disease, cause, explainedBy, isOnlySymptom } = one;
    const explanations = explainedBy ? candidates.filter((other) => isNamed(other, explainedBy)) : [];
    let root = explanations.map(resolve).find((other) => other !== undefined);
    if (root === undefined && isOnlySymptom !== true) {
      root = firstOfCause.get(`${disease} ${cause}`) ?? one;
      if (cause !== undefined) firstOfCause.set(`${disease} ${cause}`, root);
    }
    if (root !== undefined) roots.set(one, root);
    return root;
  };
  for (const one of candidates) resolve(one);
  return roots;
}

function isNamed({ disease, object, cause, symptoms = [] }: Candidate, names: readonly string[]): boolean {
  if (names.includes(`${disease} ${object}`)) return true;
  return cause !== undefined && [object, ...symptoms].some((one) => names.includes(one));
}
