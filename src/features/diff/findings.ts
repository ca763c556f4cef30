import { diagnoseAmong, rules } from "../doctor/diagnose.ts";
import type { Rule } from "../doctor/rule.ts";
import type { RuleFinding } from "../../manifests/read/finding.ts";
import type { Manifest } from "../../manifests/read/objects/manifest.ts";
import { isCrd } from "../../manifests/read/schema/definitions.ts";
import { formatObject, indexObjects } from "./owner.ts";
import type { RenderedCluster, RenderedOwner } from "./render/rendered.ts";
import { ASSUMED_ROOT } from "./render/tasks.ts";
import type { DiffReport, ObjectChange, Problem } from "./documents.ts";

/** What the doctor finds only in the new tree. A finding that stops Flux or Argo CD from applying is a problem. */
export function findNewFindings(
  { before, after }: RenderedCluster,
  changes: readonly ObjectChange[],
): Pick<DiffReport, "findings" | "problems"> {
  const changed = new Set(changes.map(({ object }) => object));
  const hasNewSchema = changes.some(({ object }) => object.startsWith("CustomResourceDefinition "));
  const isValidated = (object: Manifest) =>
    hasNewSchema || isCrd(object) || changed.has(formatObject(object));
  const found = diagnoseOwners(after, rules, isValidated);
  const violated = rules.filter(({ id }) => found.some(({ disease }) => disease === id));
  const known = new Set(diagnoseOwners(before, violated, isValidated).map(identifyFinding));
  const all = found
    .filter((one) => !known.has(identifyFinding(one)))
    .map((one) => {
      const { object, message, fix, evidence } = one;
      return {
        rule: classify(one),
        object: object.replace(" /", " "),
        place: /^(.+?:\d+): /.exec(evidence[0] ?? "")?.[1],
        message,
        fix,
      };
    });
  return {
    findings: all.flatMap(({ rule, ...rest }) => (rule === undefined ? [rest] : [])),
    problems: all.flatMap(({ rule, fix = "correct the object", ...rest }) =>
      rule === undefined ? [] : [{ ...rest, rule, fix }],
    ),
  };
}

function classify({ disease, severity, message }: RuleFinding): Problem["rule"] | undefined {
  if (disease === "flux-variable" && message.startsWith("variable not set")) return "lost-variable";
  if (severity !== "critical") return undefined;
  if (disease === "refused-object" || disease === "missing-namespace") return "refused";
  return disease === "flux-variable" ? "build-fails" : undefined;
}

function identifyFinding({ disease, object, message }: RuleFinding): string {
  return `${disease} ${object} ${message}`.replaceAll(/\S+\.ya?ml:\d+|\[\d+\]|-[2-9b-t]{10}\b/g, "");
}

/** @param isValidated selects the objects for the schema check, which takes the longest */
function diagnoseOwners(
  owners: readonly RenderedOwner[],
  rules: readonly Rule[],
  isValidated: (object: Manifest) => boolean,
): readonly RuleFinding[] {
  const selection = rules.map(
    (rule): Rule =>
      rule.id !== "refused-object"
        ? rule
        : {
            ...rule,
            diagnose: (input) =>
              rule.diagnose({
                ...input,
                manifests: input.manifests.filter(isValidated),
                roots: (input.roots ?? []).filter(isValidated),
              }),
          },
  );
  return diagnoseAmong(selection, {
    manifests: [...indexObjects(owners).values()].map(({ object }) => object),
    others: [],
    roots: owners
      .filter(
        ({ parents, generator, manifest }) =>
          parents.length === 0 && generator === undefined && manifest.name !== ASSUMED_ROOT,
      )
      .map(({ manifest }) => manifest),
    unseen: owners.flatMap(({ manifest: { kind, origin }, omissions, gaps }) =>
      kind !== "HelmRelease" && omissions.length + gaps.length > 0
        ? [{ source: "a partial build", origin }]
        : [],
    ),
    repository: { isWhole: true, documents: [], listPatches: () => [] },
  });
}
