import { posix } from "node:path";
import { sha256 } from "../../../support/sha256.ts";
import { readDocuments } from "../objects/yaml-documents.ts";
import { copyFields, type Fields } from "../repository/objects.ts";
import { ChartError, type ChartFiles, type ReleaseInputs, unwrap } from "./inputs.ts";
import { asMapping, mergeValues } from "../../../spec/config-tree.ts";
import type { Path } from "../../../spec/problem.ts";

export const ENCRYPTED = "ENC[AES256_GCM,";

/** @throws ChartError */
export function parseValues(text: string, name: string): Fields {
  const { documents, problems } = readDocuments(text);
  const [problem] = problems;
  if (problem !== undefined) throw new ChartError(`${name} is not valid YAML at line ${problem.line}`);
  const values = documents.reduce<Fields>((all, { body }) => mergeValues(all, asMapping(body)), {});
  if (text.includes(ENCRYPTED)) delete values["sops"];
  try {
    return copyFields(values);
  } catch {
    throw new ChartError(`${name} has an alias that contains itself`);
  }
}

/** @throws ChartError */
export function resolveLayers(layers: ReleaseInputs["layers"], chart: ChartFiles): Fields {
  let values: Fields = {};
  for (const layer of layers.map((one) => unwrap(one))) {
    if ("values" in layer) values = mergeValues(values, copyFields(layer.values));
    else if ("path" in layer) setValue(values, parsePath(layer.path), layer.value);
    else {
      const content = chart.get(posix.normalize(layer.file));
      if (content === undefined && !layer.isOptional) throw new ChartError(`the chart has no ${layer.file}`);
      values = mergeValues(values, parseValues(content?.toString() ?? "", layer.file));
    }
  }
  return values;
}

/** Reads a key of `helm --set`, such as `a.b[0].c\.d`. */
export function parsePath(path: string): Path {
  return [...path.matchAll(/\[(\d{1,4})\]|(?:\\.|[^.[\\])+/g)].map(([key, index]) =>
    index === undefined ? key.replaceAll(/\\(.)/g, "$1") : Number(index),
  );
}

/** Reads a value of `helm --set`. */
export function parseSetValue(text: string): unknown {
  if (/^\{.*\}$/s.test(text))
    return text
      .slice(1, -1)
      .split(/(?<!\\),/)
      .map(parseSetValue);
  if (/^(?:true|false|null|0|-?[1-9]\d{0,14})$/i.test(text)) return JSON.parse(text.toLowerCase());
  return text.replaceAll(/\\(.)/g, "$1");
}

/** Changes `parent` in place, and creates the maps and lists on the way. */
export function setValue(parent: object, [key, ...rest]: Path, value: unknown): void {
  if (key === undefined || key === "__proto__") return;
  if (rest.length === 0) return void Reflect.set(parent, key, value);
  const old: unknown = Reflect.get(parent, key);
  const list: unknown[] = Array.isArray(old) ? old : [];
  const child = typeof rest[0] === "number" ? list : asMapping(old);
  Reflect.set(parent, key, child);
  setValue(child, rest, value);
}

/** Stands for a value that only the cluster knows. It looks like a variable, so no rule judges it. */
export function createPlaceholder(origin: unknown): string {
  return `\${SECRET_${sha256(JSON.stringify([origin])).slice(0, 8)}}`;
}

/** Encrypted strings become placeholders. Encrypted numbers and switches are left to the chart's defaults. */
export function replaceEncrypted(values: Fields): Fields {
  const text = JSON.stringify(values, (_, value: unknown) => {
    if (typeof value !== "string" || !value.startsWith(ENCRYPTED)) return value;
    return /type:(?:int|float|bool)\]$/.test(value) ? undefined : createPlaceholder(value);
  });
  return asMapping(JSON.parse(text));
}
