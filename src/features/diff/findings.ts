import { diagnoseAmong, rules } from "../../cluster/examination/diagnose.ts";
import type { Rule } from "../../cluster/examination/rule.ts";
import type { RuleFinding } from "../../manifests/read/finding.ts";
import { type Manifest, objectName } from "../../manifests/read/objects/manifest.ts";
import type { SourceFiles } from "../../manifests/read/repository/source-files.ts";
import { isIdle } from "../../cluster/examination/rules/pod-security.ts";
import { isCrd } from "../../manifests/read/schema/definitions.ts";
import { formatObject, indexObjects } from "./owner.ts";
import { type RenderedCluster, type RenderedOwner, SECRETS_ONLY } from "./render/rendered.ts";
import { ASSUMED_ROOT } from "./render/tasks.ts";
import type { DiffReport, ObjectChange, Problem } from "./documents.ts";

/** A built-in kind in a stable version that never existed, or in one that Kubernetes 1.26 no longer had. */
const UNSERVED =
  /^Kubernetes \S+ has no (?:\w+ in (?:(?:\S+\/)?v\d+:|(?:extensions|apps|batch|policy|autoscaling|rbac\S+|apiextensions\S+)\/)|Ingress )/;

/** Server-side apply fails on these before it validates the object. */
const UNDECODABLE = /: unknown field|, not a |must be (?:a quantity|base64)/;

/** What the doctor finds only in the new tree. A finding that stops an object or its pods from being created is a problem. */
export function findNewFindings(
  { before, after }: RenderedCluster,
  changes: readonly ObjectChange[],
  files: SourceFiles,
): Pick<DiffReport, "findings" | "problems"> & { invalid: readonly string[] } {
  const changed = new Set(changes.map(({ object }) => object));
  const hasNewSchema = changes.some(({ object }) => object.startsWith("CustomResourceDefinition "));
  const isValidated = (object: Manifest) =>
    hasNewSchema || isCrd(object) || changed.has(formatObject(object));
  const found = diagnoseOwners(after, rules, isValidated);
  const violated = rules.filter(({ id }) => found.some(({ disease }) => disease === id));
  const old = diagnoseOwners(before, violated, isValidated);
  const known = new Set(old.map(identifyFinding));
  const objects = new Map(
    [...indexObjects(after).values()].map(({ object }) => [objectName(object), object]),
  );
  const added = found.filter((one) => !known.has(identifyFinding(one)));
  const all = added.map((one) => {
    const { disease, severity, object, message, fix, evidence } = one;
    // What other objects of the base already depend on was probably created by hand.
    const isManual =
      disease === "flux-reference" &&
      severity === "warning" &&
      old.some((other) => other.message === message);
    return {
      rule: isManual ? undefined : classify(one, objects.get(object), files),
      object: object.replace(" /", " "),
      place: /^(.+?:\d+): /.exec(evidence[0] ?? "")?.[1],
      message: isManual ? message.replace(/, so .*/, ", so it must already exist in the cluster") : message,
      fix,
    };
  });
  return {
    invalid: added
      .filter(({ message }) => message.startsWith("the API server rejects it"))
      .filter(({ evidence }) => !UNDECODABLE.test(evidence.join()))
      .map(({ object }) => object.replace(" /", " ")),
    findings: all.flatMap(({ rule, ...rest }) => (rule === undefined ? [rest] : [])),
    problems: all.flatMap(({ rule, fix = "correct the object", ...rest }) =>
      rule === undefined ? [] : [{ ...rest, rule, fix }],
    ),
  };
}

function classify(
  { disease, severity, message, evidence }: RuleFinding,
  object: Manifest | undefined,
  files: SourceFiles,
): Problem["rule"] | undefined {
  const isCritical = severity === "critical";
  switch (disease) {
    case "flux-reference":
      return "missing-reference";
    case "flux-variable":
      if (message.startsWith("variable not set")) return "lost-variable";
      return isCritical ? "build-fails" : undefined;
    case "missing-namespace":
      return message.includes("fails") ? "refused" : undefined;
    case "refused-object":
      return isCritical || UNSERVED.test(message) ? "refused" : undefined;
    case "pod-security": {
      const isDefault = () =>
        evidence.at(-1)?.includes("by default") &&
        !files
          .paths()
          .some((file) => /\.ya?ml$/.test(file) && /admissionControl\b/.test(files.textOrEmpty(file)));
      return isCritical || (object && !isIdle(object) && isDefault()) ? "refused" : undefined;
    }
    default:
      return undefined;
  }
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
      kind !== "HelmRelease" && (gaps.length > 0 || omissions.some(({ key }) => key !== SECRETS_ONLY))
        ? [{ source: "a partial build", origin }]
        : [],
    ),
    repository: { isWhole: true, documents: [], listPatches: () => [] },
  });
}
