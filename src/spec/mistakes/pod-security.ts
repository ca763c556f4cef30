import { getAt, getList, getMapping, isMapping, mergeTrees } from "../config-tree.ts";
import { nearest } from "../nearest.ts";
import { listUserPatches } from "../patch-translation.ts";
import { isJsonPatch } from "../user-patches.ts";
import type { FieldProblem, Mistake, Subject } from "./mistake.ts";
import { readFlags } from "./node-config.ts";

type Rule = readonly [expected: string, pattern: RegExp];

const LEVEL: Rule = ["privileged, baseline, or restricted", /^(?:|privileged|baseline|restricted)$/];
const VERSION: Rule = ["latest, or a version such as v1.34", /^(?:|latest|v1\.(?:0|[1-9]\d*))$/];
const DEFAULTS: Readonly<Record<string, Rule>> = Object.fromEntries(
  ["enforce", "audit", "warn"].flatMap((mode) => [
    [mode, LEVEL],
    [`${mode}-version`, VERSION],
  ]),
);
const EXEMPTIONS: Readonly<Record<string, Rule>> = {
  namespaces: ["a list of names of namespaces, without wildcards", /^[a-z\d](?:[a-z\d-]{0,61}[a-z\d])?$/],
  runtimeClasses: ["a list of names of runtime classes", /^[a-z\d](?:[a-z\d.-]*[a-z\d])?$/],
  usernames: ["a list of user names", /./s],
};

/** The Talos validator does not look into an admission plugin's configuration. The API server decodes it strictly. */
export function checkPodSecurity({ castle, node, config }: Subject): readonly Mistake[] {
  const flags = readFlags(config, "cluster.apiServer");
  const isUnused =
    flags.has("admission-control-config-file") ||
    flags.get("disable-admission-plugins")?.includes("PodSecurity");
  if (node.role !== "controlplane" || isUnused === true) return [];
  const plugins = getList(config.v1alpha1, "cluster.apiServer.admissionControl");
  const settings = plugins
    .filter((plugin) => (getAt(plugin, "name") ?? "PodSecurity") === "PodSecurity")
    .map((plugin) => getMapping(plugin, "configuration"))
    .reduce((earlier, later) => mergeTrees(earlier, later), {});
  const problems = [
    ...findUnknownKeys(settings, [], ["apiVersion", "kind", "defaults", "exemptions"]),
    ...checkSection(settings, "defaults", DEFAULTS),
    ...checkSection(settings, "exemptions", EXEMPTIONS),
  ];
  // A JSON patch counts from the plugin that Talos generates, so it may have corrected another patch.
  const isCertain = !listUserPatches(castle, node).some(
    ({ content }) => isJsonPatch(content) && content.some(({ path }) => /\/admissionControl\/\d/.test(path)),
  );
  return problems.map(({ keys, text, hint = "correct it, or remove it" }) => ({
    id: "pod-security-config",
    message: `kube-apiserver does not start: ${keys.join(".")} of PodSecurity ${text}`,
    hint,
    isCertain,
    words: ["admissionControl", ...keys],
  }));
}

function checkSection(
  settings: unknown,
  section: string,
  rules: Readonly<Record<string, Rule>>,
): readonly FieldProblem[] {
  const fields = getAt(settings, section) ?? {};
  if (!isMapping(fields)) return [{ keys: [section], text: "must be a mapping" }];
  const invalid = Object.entries(rules).flatMap(([key, [expected, pattern]]) => {
    const fits = (value: unknown) => typeof value === "string" && pattern.test(value);
    const value = fields[key];
    const isValid = section === "defaults" ? fits(value) : Array.isArray(value) && value.every(fits);
    return isValid || value === undefined || value === null
      ? []
      : { keys: [section, key], text: `must be ${expected}` };
  });
  return [...findUnknownKeys(fields, [section], Object.keys(rules)), ...invalid];
}

function findUnknownKeys(
  fields: object,
  path: readonly string[],
  known: readonly string[],
): readonly FieldProblem[] {
  return Object.keys(fields)
    .filter((key) => !known.includes(key))
    .map((key) => {
      const meant = nearest(key, known);
      const hint = meant === undefined ? `the fields here are ${known.join(", ")}` : `did you mean ${meant}?`;
      return { keys: [...path, key], text: "is not a field of its configuration", hint };
    });
}
