import { sha256 } from "../../../support/sha256.ts";
import { isTrue, selectMap, selectString, selectValues } from "../objects/fields.ts";
import type { Manifest } from "../objects/manifest.ts";
import { copyFields, type Fields } from "../repository/objects.ts";
import type { SourceFiles } from "../repository/source-files.ts";
import { findObject, formatReference, readFluxSource } from "./flux-source.ts";
import { attempt, type ReleaseInputs } from "./inputs.ts";
import type { ChartFailure } from "./release.ts";
import { createPlaceholder, ENCRYPTED, parsePath, parseSetValue, parseValues, setValue } from "./values.ts";
import { asList, asMapping, asText, listLeaves, mergeValues } from "../../../spec/config-tree.ts";

const MAX_NAME_LENGTH = 53;

/** Reads a HelmRelease as helm-controller does. */
export async function readFluxRelease(
  release: Manifest,
  objects: readonly Manifest[],
  files: SourceFiles,
): Promise<ReleaseInputs> {
  const spec = selectMap(release.body, "spec");
  const target = selectString(spec, "targetNamespace");
  const name = selectString(spec, "releaseName") ?? [target, release.name].filter(Boolean).join("-");
  const source = await readFluxSource(release, objects, files);
  const values = readValues(release, objects);
  return {
    name: name.length > MAX_NAME_LENGTH ? `${name.slice(0, 40)}-${sha256(name).slice(0, 12)}` : name,
    namespace: target ?? release.namespace,
    storageNamespace: selectString(spec, "storageNamespace") ?? release.namespace,
    ...source,
    ...values,
    opaque: [source.opaque, values.opaque],
    postRenderers: selectValues(spec, "postRenderers.kustomize").map(asMapping).map(readPostRenderer),
    commonMetadata: selectMap(spec, "commonMetadata"),
    skipsCrds: selectString(spec, "install.crds") === "Skip" || isTrue(spec, "install.skipCRDs"),
    skipsHooks: isTrue(spec, "install.disableHooks") && isTrue(spec, "upgrade.disableHooks"),
    skipsSchema: isTrue([spec["install"], spec["upgrade"]], "disableSchemaValidation"),
  };
}

/** Keeps only inline patches: a `path` would make kustomize read a file. */
function readPostRenderer({ patches, patchesStrategicMerge, patchesJson6902, images }: Fields): Fields {
  const all = [
    ...asList(patches),
    ...asList(patchesStrategicMerge).map((patch) => ({ patch })),
    ...asList(patchesJson6902),
  ];
  return {
    images,
    patches: all.map(asMapping).map(({ patch, target }) => ({
      patch: typeof patch === "string" ? patch : JSON.stringify(patch),
      target,
    })),
  };
}

function readValues({ body, namespace }: Manifest, objects: readonly Manifest[]) {
  const inline = copyFields(selectMap(body, "spec.values"));
  const [secrets, opaque, failures]: [string[], unknown[], ChartFailure[]] = [[], [], []];
  let values: Fields = {};
  for (const reference of selectValues(body, "spec.valuesFrom").map(asMapping)) {
    const content = readReference(reference, namespace, objects);
    if (content === undefined) continue;
    const path = asText(reference["targetPath"]);
    let added: unknown;
    if (typeof content !== "string") {
      if (path === "") opaque.push(content);
    } else if (path === "") {
      const parsed = attempt(() => ({ values: parseValues(content, formatReference(reference, namespace)) }));
      if ("values" in parsed) added = parsed.values;
      else {
        failures.push(parsed);
        opaque.push(content);
      }
    } else added = reference["literal"] === true ? content : parseTargetValue(content);
    if (reference["kind"] === "Secret") secrets.push(...listSecrets(added));
    values = mergeValues(values, path === "" ? asMapping(added) : inline);
    // As in Flux, this also changes the maps that `values` shares with `inline`.
    setValue(values, parsePath(path), added === undefined ? createPlaceholder(content) : added);
  }
  const layers = [...failures, { values: mergeValues(values, inline) }];
  return { layers, secrets, opaque, lacksValues: opaque.length > 0 };
}

function listSecrets(values: unknown): readonly string[] {
  return listLeaves(values).flatMap(({ value }) => (typeof value === "boolean" ? [] : asText(value) || []));
}

function parseTargetValue(text: string): unknown {
  return /^(["'])(.*)\1$/s.exec(text)?.[2] ?? parseSetValue(text);
}

/** @returns the text; a list of all that is known about it if only the cluster can read it; undefined if Flux skips it */
function readReference(
  reference: Fields,
  namespace: string,
  objects: readonly Manifest[],
): string | readonly unknown[] | undefined {
  const { kind, name, optional } = reference;
  const key = asText(reference["valuesKey"]) || "values.yaml";
  const found = findObject(objects, { kind, name }, namespace);
  if (found === undefined && kind === "Secret") return [name, key, listProducers(name, namespace, objects)];
  const plain = selectMap(found?.body, kind === "Secret" ? "stringData" : "data")[key];
  const value = plain ?? selectMap(found?.body, "data")[key];
  if (value === undefined) return optional === true ? undefined : [name, key];
  const text = asText(value);
  if (text.startsWith(ENCRYPTED) || (plain === undefined && text.includes("${"))) return [text];
  const decoded = plain === undefined ? Buffer.from(text, "base64").toString() : text;
  // SOPS stores a file that it does not parse under `data`.
  return /^(?:\{\s*"data": ")?ENC\[|^\$\{\w+\}\s*$/.test(decoded) ? [decoded] : decoded;
}

/** The specs of the objects that make an operator create a Secret. */
function listProducers(name: unknown, namespace: string, objects: readonly Manifest[]): readonly unknown[] {
  return objects
    .filter((one) => one.namespace === namespace && /.Secret$|^OnePasswordItem$/.test(one.kind))
    .filter((one) => (selectString(one.body, "spec.target.name") ?? one.name) === name)
    .map(({ body }) => selectMap(body, "spec"));
}
