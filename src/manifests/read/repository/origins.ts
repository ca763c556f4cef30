import { parse } from "yaml";
import type { RuleFinding } from "../finding.ts";
import type { FieldChange, Manifest } from "../objects/manifest.ts";
import { type YamlFile, lineAt } from "../objects/yaml-documents.ts";
import { openCommand } from "../remedy.ts";
import { type Entry, readPatches } from "./kustomization.ts";
import { type BuiltObject, copyFields, metadataOf, nameOf, namespaceOf } from "./objects.ts";
import { selects } from "./patches.ts";
import type { SourceFiles } from "./source-files.ts";
import { asMapping, isMapping, listLeaves, asList, asText } from "../../../spec/config-tree.ts";

const ORIGIN = "config.kubernetes.io/origin";

/** Finds the file and line of each object in kustomize's output. Its origin annotation has only the file. */
export function locateObjects(
  { documents }: YamlFile,
  sources: readonly BuiltObject[],
  defaultFile: string,
): readonly BuiltObject[] {
  return documents.flatMap(({ body }) => {
    if (!isMapping(body)) return [];
    const object: BuiltObject = { body: copyFields(body), file: defaultFile, line: 1, formerly: [] };
    const metadata = metadataOf(object);
    const { [ORIGIN]: origin, ...annotations } = asMapping(metadata["annotations"]);
    if (Object.keys(annotations).length > 0) metadata["annotations"] = annotations;
    else delete metadata["annotations"];
    const path = asText(asMapping(parse(asText(origin), { logLevel: "silent" }))["path"]);
    const file = path.replace(/^\.\.\/[^/]+/, "");
    const preferences: readonly ((one: BuiltObject) => boolean)[] = [
      (one) => one.body["kind"] === body["kind"],
      (one) => nameOf(object).includes(nameOf(one)),
      (one) => nameOf(object) === nameOf(one),
      (one) => namespaceOf(object) === namespaceOf(one),
    ];
    let candidates = sources.filter((one) => file === "" || one.file === file);
    for (const prefers of preferences) if (candidates.some(prefers)) candidates = candidates.filter(prefers);
    const [source] = candidates.toSorted((one, other) => nameOf(other).length - nameOf(one).length);
    if (source === undefined) return [{ ...object, file: file || defaultFile }];
    return [
      { ...source, body: object.body, formerly: [{ name: nameOf(source), namespace: namespaceOf(source) }] },
    ];
  });
}

/** Lets each object list its values that come from a patch, an image override or a replacement. */
export function trackChanges(
  files: SourceFiles,
  entries: readonly Entry[],
  objects: readonly BuiltObject[],
): void {
  for (const object of objects) {
    object.listChanges = () => {
      const source = files.objects(object.file).find(({ line }) => line === object.line);
      const original = new Set(listValues(source?.body).map(({ key, value }) => `${key} ${value}`));
      const setters = entries.flatMap((entry) => listSetters(files, entry, object));
      return listValues(object.body).flatMap(({ key, value }) => {
        if (original.has(`${key} ${value}`)) return [];
        const setter = setters.findLast((one) => one.key === key && one.sets(value));
        return setter === undefined ? [] : [{ key, value, place: setter.findPlace() }];
      });
    };
  }
}

function listValues(body: unknown) {
  return listLeaves(body).map(({ path, value }) => ({
    path,
    key: asText(path.findLast((key) => typeof key === "string")),
    value: asText(value),
  }));
}

interface Setter {
  readonly key: string | undefined;
  readonly sets: (value: string) => boolean;
  readonly findPlace: () => string;
}

function listSetters(files: SourceFiles, entry: Entry, object: BuiltObject): readonly Setter[] {
  const { name, newName, target, targets } = asMapping(entry.value);
  const findPlace = () => files.placeOf(entry.at);
  if (entry.field === "images") {
    return [
      {
        key: "image",
        sets: (image) => image.replace(/(?::[\w.-]+)?(?:@.*)?$/, "") === (newName ?? name),
        findPlace,
      },
    ];
  }
  if (entry.field === "replacements") {
    return asList(targets)
      .map(asMapping)
      .flatMap(({ select, fieldPaths }) => (selects(select, object) ? asList(fieldPaths) : []))
      .map((path) => ({ key: asText(path).split(".").at(-1), sets: () => true, findPlace }));
  }
  return readPatches(files, entry).flatMap(({ body, line }) => {
    const { kind, metadata } = asMapping(body);
    if (!selects(target ?? { kind, name: asMapping(metadata)["name"] }, object)) return [];
    return listValues(body).map(({ path, key, value }) => {
      const pointer =
        path.length === 2 && key === "value" ? asMapping(asList(body)[Number(path[0])])["path"] : undefined;
      return {
        key:
          pointer === undefined
            ? key
            : asText(pointer)
                .split("/")
                .findLast((part) => !/^(?:\d+|-)$/.test(part)),
        sets: (other: string) => other === value,
        findPlace: () => locateInPatch(files, entry, line, path),
      };
    });
  });
}

function locateInPatch(
  files: SourceFiles,
  entry: Entry,
  line: number,
  path: readonly (string | number)[],
): string {
  const [file] = entry.files;
  if (file !== undefined) return files.placeOf({ file, line, path });
  const { at, value } = entry;
  const start = files.lineOf({ ...at, path: [...at.path, "patch"] });
  const isBlock = /\|[-+]?\s*$/.test(files.textOrEmpty(at.file).split("\n")[start - 1] ?? "");
  return files.place(
    at.file,
    start + (isBlock ? lineAt(asText(asMapping(value)["patch"] ?? value), line, path) : 0),
  );
}

/** If a finding mentions a value that a patch sets, points it to that patch. */
export function traceToPatches(finding: RuleFinding, manifests: readonly Manifest[]): RuleFinding {
  const { command, object, message, evidence } = finding;
  const cited = manifests.filter(({ origin }) => command === openCommand(origin));
  const manifest = cited.find(({ namespace, name }) => object.endsWith(`${namespace}/${name}`)) ?? cited[0];
  const words = new Set(message.split(/[\s"(),;=]+|: /));
  const rank = ({ key, value }: FieldChange) =>
    Number(value !== "" && words.has(value)) + Number(message.includes(`.${key}: `));
  const [change] = (manifest?.listChanges?.() ?? [])
    .filter((one) => rank(one) > 0)
    .toSorted((one, other) => rank(other) - rank(one));
  if (change === undefined) return finding;
  return {
    ...finding,
    evidence: [...evidence, `${change.place}: ${change.key} is set here`],
    command: openCommand(change.place),
  };
}
