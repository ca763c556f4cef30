import { posix } from "node:path";
import { parseJson } from "../../../support/json.ts";
import { type Fields, fieldsAt } from "../repository/objects.ts";
import type { ChartFiles } from "./inputs.ts";
import { setValue } from "./values.ts";
import { isMapping, listLeaves } from "../../../spec/config-tree.ts";

/** Helm has these built in. */
const DRAFT = /^https?:\/\/json-schema\.org\/(?:draft-0[467]\/|draft\/(?:2019-09|2020-12)\/)?schema#?$/;

/**
 * Helm follows a schema's references to any file or URL, so it gets one that includes the chart's files that it refers to.
 * @returns undefined if the schema needs anything else
 */
export function bundleSchema(files: ChartFiles, root: string): Buffer | undefined {
  const paths = [root];
  const schemas: Fields[] = [];
  for (const file of paths) {
    const schema = parseJson(String(files.get(file)));
    if (!isMapping(schema)) return undefined;
    schemas.push(schema);
    for (const { path, value } of listLeaves(schema)) {
      const key = String(path.at(-1));
      if (path.includes("__proto__") || (key === "$schema" && !DRAFT.test(String(value)))) return undefined;
      if (!/^\$(?:ref|dynamicRef|recursiveRef)$/.test(key)) continue;
      const [address = "", pointer = ""] = String(value).split("#");
      const target = address === "" ? file : posix.join(file, "..", address);
      if (!paths.includes(target)) paths.push(target);
      setValue(schema, path, `#${target === root ? "" : `/$defs/file-${paths.indexOf(target)}`}${pointer}`);
    }
  }
  const [main = {}, ...others] = schemas;
  for (const [index, schema] of others.entries())
    fieldsAt(main, "$defs")[`file-${index + 1}`] = { ...schema, $id: undefined, $schema: undefined };
  return Buffer.from(JSON.stringify(main));
}
