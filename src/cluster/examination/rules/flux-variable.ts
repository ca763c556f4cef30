import { dirname } from "node:path";
import type { FindingBody, Rule } from "../rule.ts";
import {
  isTrue,
  listStrings,
  selectMap,
  selectString,
  selectStrings,
  selectValues,
} from "../../../manifests/read/objects/fields.ts";
import { type Manifest, objectName } from "../../../manifests/read/objects/manifest.ts";
import { type Inventory, checkFiles, findFluxApp, isKustomization, locate } from "../references/inventory.ts";
import { isTarget, readTarget } from "../references/resolve.ts";

/** The `$$` escape, or the start of an expression with its name and the two characters after it. */
const EXPRESSION = /\$\$|\$\{#?([\p{L}\p{Nd}_]*)(?=(.{0,2}))/gsu;
const OPERATOR = /^[}:=,^/#%]/;
const DEFAULT_OPERATOR = /^(?:=|:[-=?+])/;
/** Fields that no shell or application expands later. */
export const LITERAL_FIELD =
  /^spec\.(?:rules\.host|tls\.hosts|hostnames|dnsNames|routes\.match|addresses|loadBalancerIP|template\.spec\.containers\.image|values\.ingress\.(?:\S+\.)?hosts?)$/;
export const ESCAPE_FIX =
  "write $${...} to keep it as is, or annotate the object with kustomize.toolkit.fluxcd.io/substitute: disabled";

export const fluxVariable: Rule = {
  id: "flux-variable",
  title: "Flux cannot substitute a variable",
  diagnose: checkFiles((inventory) =>
    inventory.objects.flatMap((manifest) => {
      const app = findFluxApp(inventory, manifest);
      return [
        ...checkNames(inventory, manifest),
        ...(app === undefined ? [] : checkUses(inventory, manifest, app)),
      ];
    }),
  ),
};

function checkUses(inventory: Inventory, manifest: Manifest, app: Manifest): readonly FindingBody[] {
  const uses = listStrings(manifest.template ?? manifest.body).flatMap(({ path, text }) =>
    [...text.matchAll(EXPRESSION)].flatMap(([, name, next = ""]) =>
      name === undefined ? [] : [{ path, name, next }],
    ),
  );
  if (uses.length === 0 || inventory.objects.some(mayAddVariables)) return [];
  const report = (found: typeof uses, severity: FindingBody["severity"], message: string, fix: string) => {
    if (found.length === 0) return [];
    // In a Secret, what looks like a variable may be part of a password.
    const names = manifest.kind === "Secret" ? [] : found.map(({ name }) => name).filter(Boolean);
    const fields = found.map(({ path }) => path);
    const subject = joinUnique(names.length > 0 ? names : fields);
    return [{ severity, message: `${message}: ${subject}`, ...locate(manifest, joinUnique(fields)), fix }];
  };
  const { names, isComplete, isActive } = collectVariables(inventory, app);
  if (manifest.template === undefined || (isComplete && !isActive)) {
    return report(
      uses.filter(({ path }) => LITERAL_FIELD.test(path)),
      "warning",
      "substitution is not enabled for this object, so Flux applies variables as literal text",
      "define the variables in spec.postBuild of the Kustomization that applies the object; postBuild is not inherited",
    );
  }
  const invalid = uses.filter(({ name, next }) => name === "" || !OPERATOR.test(next));
  if (invalid.length > 0 && isActive)
    return report(
      invalid,
      "critical",
      `${objectName(app)} fails on a \${...} expression that Flux cannot parse`,
      ESCAPE_FIX,
    );
  const unset = uses.filter(({ name, next }) => !names.includes(name) && !DEFAULT_OPERATOR.test(next));
  if (!isComplete || unset.length === 0) return [];
  return report(
    unset,
    isStrict(inventory) ? "critical" : "warning",
    "variable not set (Flux 2.9 and later fail; older versions insert an empty string)",
    `define it in spec.postBuild of ${objectName(app)}, ${ESCAPE_FIX}`,
  );
}

/** An admission webhook or policy can add postBuild to Kustomizations. For a chart, only its name shows that. */
function mayAddVariables({ kind, name, body }: Manifest): boolean {
  if (kind === "HelmRelease") return /(?:flux|kustomiz).*mutat/.test(name);
  const mutates = kind.startsWith("Mutating") || selectValues(body, "spec.rules.mutate").length > 0;
  return mutates && /"kustomizations"|postBuild/.test(JSON.stringify(body));
}

function checkNames(inventory: Inventory, app: Manifest): readonly FindingBody[] {
  if (!isKustomization(app) || isTrue(app.body, "spec.suspend")) return [];
  const invalid = collectVariables(inventory, app).names.filter((name) => /^\d|[-.]/.test(name));
  if (invalid.length === 0) return [];
  return [
    {
      severity: "critical",
      message: `Flux fails on an invalid variable name: ${joinUnique(invalid)}`,
      ...locate(app, "spec.postBuild"),
      fix: "use only letters, digits and underscores, and do not start with a digit",
    },
  ];
}

function collectVariables({ objects, input, coverage }: Inventory, app: Manifest) {
  const entries = selectValues(app.body, "spec.postBuild.substituteFrom");
  // Without the entry point, no build includes the files next to a root Kustomization.
  const siblings =
    coverage === "repository"
      ? (input.elsewhere ?? []).filter(({ origin }) => dirname(origin) === dirname(app.origin))
      : [];
  const sources = entries
    .flatMap((entry) => readTarget(app, entry, selectString(entry, "kind") ?? ""))
    .map(
      (target) =>
        [...objects, ...siblings].find((one) => one.name === target.name && isTarget(one, target))?.body,
    );
  const names = [
    ...Object.keys(selectMap(app.body, "spec.postBuild.substitute")),
    ...sources.flatMap(listKeys),
  ];
  // An empty source is a placeholder that a controller fills in. SOPS does not encrypt keys.
  const isComplete = sources.every((body) => listKeys(body).length > 0);
  // Flux skips substitution if there are no variables.
  const isActive =
    names.length > 0 ||
    entries.some((entry) => !isTrue(entry, "optional")) ||
    selectString(app.body, "spec.postBuild.substituteStrategy") === "Always";
  return { names, isComplete, isActive };
}

function listKeys(source: unknown): readonly string[] {
  return Object.keys({ ...selectMap(source, "data"), ...selectMap(source, "stringData") });
}

/** Strict substitution is the default since kustomize-controller 1.9. */
function isStrict({ objects }: Inventory): boolean {
  const controller = objects.find(
    ({ kind, name }) => kind === "Deployment" && name === "kustomize-controller",
  );
  const read = (field: string) =>
    selectStrings(controller?.body, `spec.template.spec.containers.${field}`).join();
  const gate = /StrictPostBuildSubstitutions=(\w+)/.exec(read("args"))?.[1];
  return gate === undefined ? Number(/:v1\.(\d+)\./.exec(read("image"))?.[1]) >= 9 : gate === "true";
}

function joinUnique(items: readonly string[]): string {
  return [...new Set(items)].join(", ");
}
