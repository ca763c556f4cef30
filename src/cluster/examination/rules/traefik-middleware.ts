import type { FindingBody, Rule } from "../rule.ts";
import {
  type StringField,
  selectString,
  selectStrings,
  selectValues,
} from "../../../manifests/read/objects/fields.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { isVariable } from "../../../manifests/read/objects/variables.ts";
import { findIngressAnnotations } from "../references/annotations.ts";
import { type Inventory, checkFiles, locate, readNamespace } from "../references/inventory.ts";
import { type Target, checkReference, mayExist, readTarget } from "../references/resolve.ts";

const ANNOTATION = "traefik.ingress.kubernetes.io/router.middlewares";
const PROVIDER = "@kubernetescrd";
const FIELDS = ["spec.routes.middlewares", "spec.chain.middlewares", "spec.rules.filters.extensionRef"];
const effect = "Traefik cannot serve the route";

export const traefikMiddleware: Rule = {
  id: "traefik-middleware",
  title: "A route refers to a middleware that Traefik cannot find",
  diagnose: checkFiles((inventory) =>
    inventory.objects.flatMap((from) => [
      ...findIngressAnnotations(from, ANNOTATION).flatMap(({ path, text }) =>
        text.split(",").flatMap((id) => checkId(inventory, from, { path, text: id.trim() })),
      ),
      ...FIELDS.flatMap((field) => checkEntries(inventory, from, field)),
    ]),
  ),
};

function checkEntries(inventory: Inventory, from: Manifest, field: string): readonly FindingBody[] {
  return selectValues(from.body, field)
    .filter((entry) => (selectString(entry, "group") ?? from.apiVersion).startsWith("traefik."))
    .flatMap((entry) => readTarget(from, entry, chooseKind(from)))
    .flatMap((target): readonly FindingBody[] => {
      const { name, namespace = "" } = target;
      if (isVariable(`${from.namespace} ${namespace} ${name}`)) return [];
      const crosses = name.includes("@")
        ? name.endsWith(PROVIDER)
        : namespace !== (readNamespace(from) ?? namespace);
      const copy = `create the ${target.kind} in namespace ${from.namespace}`;
      if (crosses && forbidsCrossNamespace(inventory)) {
        return [
          {
            // Older Traefik versions do not check chains.
            severity: from.kind === "Middleware" ? "warning" : "critical",
            message: `cross-namespace references such as ${name} are disabled, so ${effect}`,
            ...locate(from, `${field} refers to ${name}`),
            fix: `${copy} and refer to it by name only, or enable providers.kubernetesCRD.allowCrossNamespace`,
          },
        ];
      }
      if (name.includes("@")) return checkId(inventory, from, { path: field, text: name });
      const suggest = (match: Manifest) =>
        from.kind === "HTTPRoute"
          ? copy
          : `${copy}, or set namespace: ${match.namespace} in the reference (requires allowCrossNamespace)`;
      return checkReference(inventory, { from, field, target, effect, suggest });
    });
}

/** Checks a reference of the form NAMESPACE-NAME@kubernetescrd. Other providers are configured outside Kubernetes. */
function checkId(inventory: Inventory, from: Manifest, { path, text }: StringField): readonly FindingBody[] {
  const [id = "", provider] = text.split("@");
  if (
    id === "" ||
    isVariable(text) ||
    (provider !== undefined && !/^kube.*crd$|^kubernetes$/i.test(provider))
  )
    return [];
  const kind = chooseKind(from);
  const middlewares = inventory.objects.filter((one) => one.kind === kind);
  const targets = text.endsWith(PROVIDER) ? splitId(id, kind) : [];
  const all = [...middlewares, ...(inventory.input.elsewhere ?? [])];
  if (all.some((one) => one.kind === kind && formatId(one) === text)) return [];
  if (targets.some((target) => mayExist(inventory, target))) return [];
  const matches = middlewares.filter(
    (one) => one.name === id || formatId(one) === `${normalize(id)}${PROVIDER}`,
  );
  const match = matches.find(({ namespace }) => namespace === from.namespace) ?? matches[0];
  const plausible = targets.findLast(({ namespace }) =>
    inventory.objects.some((one) => usesNamespace(one, namespace)),
  );
  if (targets.length === 0 || match !== undefined) {
    const isCertain = match !== undefined && plausible === undefined && from.kind !== "HelmRelease";
    return [
      {
        severity: isCertain ? "critical" : "warning",
        message: `middleware ${text} is not of the form NAMESPACE-NAME${PROVIDER}, so ${effect}`,
        ...locate(from, `${path} refers to ${text}`),
        fix: `use ${match === undefined ? `NAMESPACE-NAME${PROVIDER}` : formatId(match)}`,
      },
    ];
  }
  const target =
    plausible ?? targets.find(({ name }) => middlewares.some((one) => one.name === name)) ?? targets[0];
  if (target === undefined) return [];
  return checkReference(inventory, {
    from,
    field: path,
    target,
    effect,
    suggest: (one) => `use ${formatId(one)}`,
  });
}

/** Any hyphen may be the one between the namespace and the name. */
function splitId(id: string, kind: string): readonly (Target & { namespace: string })[] {
  if (id !== normalize(id)) return [];
  return [...id.matchAll(/-/g)].map(({ index }) => ({
    kind,
    namespace: id.slice(0, index),
    name: id.slice(index + 1),
  }));
}

function usesNamespace({ body }: Manifest, namespace: string): boolean {
  return ["metadata.namespace", "spec.targetNamespace", "spec.destination.namespace"].some(
    (field) => selectString(body, field) === namespace,
  );
}

/** True only if the files show the complete configuration of every Traefik instance. */
function forbidsCrossNamespace({ objects }: Inventory): boolean {
  const instances = objects.filter(
    ({ kind, name }) =>
      /^(?:Deployment|DaemonSet|HelmRelease|Application)$/.test(kind) && name.includes("traefik"),
  );
  return (
    instances.length > 0 &&
    instances.every(({ body }) => {
      const args = selectStrings(body, "spec.template.spec.containers.args").join();
      const isVisible =
        /--providers\.kubernetescrd/i.test(args) || selectString(body, "spec.chart.spec.chart") === "traefik";
      // Before 2.5 (chart 10), cross-namespace references were allowed by default.
      const mayAllow =
        /allowCrossNamespace(?!=false|":false)|valuesFrom|configFile|\/etc\/traefik|traefik:v?2\.[0-4]\b|"version":"\d\./i;
      return isVisible && !mayAllow.test(JSON.stringify(body));
    })
  );
}

function chooseKind({ kind }: Manifest): string {
  return kind === "IngressRouteTCP" ? "MiddlewareTCP" : "Middleware";
}

function formatId({ namespace, name }: Manifest): string {
  return `${normalize(`${namespace}-${name}`)}${PROVIDER}`;
}

function normalize(id: string): string {
  return id.replaceAll(/[^a-z\d]+/gi, "-");
}
