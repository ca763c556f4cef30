import type { Rule, FindingBody, DoctorInput } from "../rule.ts";
import { type Manifest, objectName } from "../../../manifests/read/objects/manifest.ts";
import { mayBePartial } from "../../../manifests/read/objects/partial-objects.ts";
import { isVariable } from "../../../manifests/read/objects/variables.ts";
import { editCommand } from "../../../manifests/read/remedy.ts";
import { type Mismatch, addReason, checkType, isTypeError } from "../../../manifests/read/schema/check.ts";
import { type Definition, indexDefinitions, isCrd } from "../../../manifests/read/schema/definitions.ts";
import { checkObjectRules } from "../../../manifests/read/schema/rules.ts";
import { isTypo } from "../../../spec/nearest.ts";
import { listLeaves, asText } from "../../../spec/config-tree.ts";

type Problem = Required<Pick<FindingBody, "severity" | "message" | "evidence" | "fix">>;

/** Applies only to files: the objects in a cluster have already passed validation. */
export const refusedObject: Rule = {
  id: "refused-object",
  title: "The API server rejects an object or drops one of its fields",
  diagnose: (input) => {
    if (input.at !== undefined) return [];
    const findDefinitions = indexDefinitions(input);
    return listObjects(input).flatMap((manifest) => {
      if (isCrd(manifest) || isVariable(manifest.apiVersion)) return [];
      // If several definitions may apply, the most lenient one decides.
      const [problems = []] = findDefinitions(manifest)
        .map((definition) => checkManifest(input, manifest, definition))
        .filter((result) => result !== undefined)
        .toSorted((one, other) => countCritical(one) - countCritical(other) || one.length - other.length);
      return problems.map((one) => ({
        object: objectName(manifest),
        ...one,
        command: editCommand(input, manifest),
      }));
    });
  },
};

/** Includes the objects that a cluster starts from, which are applied by hand. */
function listObjects({
  manifests,
  roots = [],
  elsewhere = [],
  isLeftOver,
}: DoctorInput): readonly Manifest[] {
  // An unapplied Flux Kustomization is either checked as a root, or may rely on the patches of a former parent.
  if (isLeftOver === true) return manifests.filter(({ kind }) => kind !== "Kustomization");
  const unapplied = roots.flatMap((root) => {
    const isSame = ({ origin }: Manifest) => origin === root.origin;
    // A root is as written in its file; a build may have patched it.
    return manifests.some(isSame) ? [] : [elsewhere.find(isSame) ?? root];
  });
  return [...unapplied, ...manifests];
}

function countCritical(problems: readonly Problem[]): number {
  return problems.filter(({ severity }) => severity === "critical").length;
}

/** Undefined if the definition does not cover the object. */
function checkManifest(
  input: DoctorInput,
  manifest: Manifest,
  definition: Definition,
): readonly Problem[] | undefined {
  const { schema, source, basis } = definition;
  const type = schema.kinds.get(`${manifest.apiVersion} ${manifest.kind}`);
  if (type === undefined) return checkVersion(manifest, definition);
  const found = checkType(schema, type, manifest.body).filter(
    // Other controllers, such as Flux Operator, add their kinds to these enums.
    ({ reason, path, isUncertain }) =>
      !(basis === "assumed" && reason === "constraint" && isUncertain === true && path.endsWith(".kind")),
  );
  const rules = found.some(isTypeError) ? [] : addReason("rule", checkObjectRules(manifest));
  const mismatches = [...found, ...rules]
    .filter(({ path }, index, all) => all.findIndex((one) => one.path === path) === index)
    .filter((one) => !mayBePatched(input, manifest, one) && !(isOmission(one) && mayBePartial(manifest)));
  const rejected = mismatches.filter(
    (one) => isRejected(one, manifest, basis) && !isPlaceholder(manifest, one),
  );
  const report = (selected: readonly Mismatch[], problem: Omit<Problem, "evidence">): Problem[] => {
    const lines = selected.map(({ path, message }) => (path === "" ? message : `${path}: ${message}`));
    const evidence = lines.map((line) => `${manifest.origin}: ${line}`);
    if (basis !== "built-in") evidence.push(`checked against ${source}`);
    return lines.length === 0 ? [] : [{ ...problem, message: `${problem.message}: ${lines[0]}`, evidence }];
  };
  return [
    ...report(rejected, {
      severity: "critical",
      message: "the API server rejects it",
      fix: "correct the listed fields; until then, the object cannot be applied",
    }),
    ...report(
      mismatches.filter((one) => !rejected.includes(one)),
      {
        severity: "warning",
        message: "the API server may reject or drop a field",
        fix: "correct the listed fields, unless your cluster supports them; kubectl rejects unknown fields, and other tools may drop them silently",
      },
    ),
  ];
}

/** Whether the fields of an existing object can resolve a mismatch. They cannot supply the key of a list item. */
function isOmission({ path, message }: Mismatch): boolean {
  if (message === "is required") return !/^metadata\.|\]\.(?:name|containerPort|port|mountPath)$/.test(path);
  return /^(?:is required when|needs |must not be empty|the pod has no volume)|(?:no such label|is not set)$/.test(
    message,
  );
}

/** Whether a parent that was not built with the object may add a missing field. */
function mayBePatched(
  { repository }: DoctorInput,
  { kind, appliedBy }: Manifest,
  { path, message }: Mismatch,
): boolean {
  if (repository === undefined || !message.startsWith("is required")) return false;
  if (repository.isWhole && (kind !== "Kustomization" || appliedBy !== undefined)) return false;
  const field = path.split(".").at(-1) ?? "";
  return repository.listPatches().some((text) => text.includes(kind) && text.includes(field));
}

/** Whether a manifest that no app deploys has a value for the reader to fill in: `<your key>`, or `apiKey: API_KEY`. */
function isPlaceholder({ body, appliedBy }: Manifest, { path }: Mismatch): boolean {
  const wanted = path.replaceAll(/\[(\d+)\]/g, ".$1");
  const leaf = listLeaves(body).find((one) => one.path.join(".") === wanted);
  if (appliedBy !== undefined || leaf === undefined) return false;
  const name = asText(leaf.path.at(-1)).replaceAll(/[A-Z]/g, "_$&").toUpperCase();
  return leaf.value === name || /^[\w./:-]*<[\w -]+>[\w./:-]*$/.test(asText(leaf.value));
}

function isRejected(
  { reason, isUncertain = false }: Mismatch,
  manifest: Manifest,
  basis: Definition["basis"],
): boolean {
  if (reason === "type" || reason === "rule") return !isUncertain;
  // By default, Argo CD and Helm 3 let the API server drop unknown fields.
  const isLenient = /^(?:argoproj|helm\.toolkit\.fluxcd)\.io\//.test(manifest.appliedBy?.apiVersion ?? "");
  if (reason === "unknown-field" && (basis === "built-in" || isLenient)) return false;
  return basis === "deployed" || !isUncertain;
}

/** Finds an apiVersion that is not served, a kind in the wrong API group, and a misspelled kind. */
function checkVersion(
  { apiVersion, kind, origin }: Manifest,
  { schema, source, basis }: Definition,
): readonly Problem[] | undefined {
  const served = [...schema.kinds.keys()].map((key) => key.split(" "));
  const versions = served.flatMap(([version = "", name]) => (name === kind ? [version] : []));
  const best =
    versions.find((one) => /(?:^|\/)v\d+$/.test(one)) ?? (basis === "built-in" ? undefined : versions.at(-1));
  const similar = served.find(([version, name = ""]) => version === apiVersion && isTypo(kind, name))?.[1];
  const missing = `${source} has no ${kind} in ${apiVersion}`;
  const evidence = [`${origin}: apiVersion ${apiVersion}, kind ${kind}`];
  if (best === undefined) {
    if (similar === undefined) return undefined;
    return [
      {
        severity: "critical",
        message: `${missing}; did you mean ${similar}?`,
        evidence,
        fix: `set kind: ${similar}`,
      },
    ];
  }
  // Another release of a controller may serve this version, but not in another group.
  const isCertain =
    basis === "deployed" || (basis === "assumed" && best.split("/")[0] !== apiVersion.split("/")[0]);
  return [
    {
      severity: isCertain ? "critical" : "warning",
      message: `${missing}: it is in ${best}`,
      evidence,
      fix: `migrate the object to apiVersion: ${best}${isCertain ? "" : ", unless your cluster serves its version"}`,
    },
  ];
}
