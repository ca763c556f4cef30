import { mapValues } from "../../support/map-values.ts";
import type { Manifest } from "./manifest.ts";
import { keepOnRemoval, relabel } from "./upstream.ts";
import { isMapping } from "../../spec/config-tree.ts";

/**
 * Relabels an upstream CRD, disables pruning, and removes its descriptions. They make up 70% of what the API server
 * processes on every drift check. `kubectl explain` still shows fields and types.
 */
export function slimDefinition(upstream: Manifest, component: string, name: string): Manifest {
  const ours = keepOnRemoval(relabel(upstream, component, name));
  const { spec } = ours;
  if (!isMapping(spec) || !Array.isArray(spec["versions"])) return ours;
  return { ...ours, spec: { ...spec, versions: spec["versions"].map(stripVersion) } };
}

function stripVersion(version: unknown): unknown {
  if (!isMapping(version) || !isMapping(version["schema"])) return version;
  const { openAPIV3Schema } = version["schema"];
  return {
    ...version,
    schema: { ...version["schema"], openAPIV3Schema: stripDescriptions(openAPIV3Schema) },
  };
}

/**
 * Keywords that contain subschemas: a single one, a list, or a map. All other keywords hold values and are not changed.
 */
const SCHEMAS: ReadonlyMap<string, (inside: unknown) => unknown> = new Map([
  ["additionalProperties", stripDescriptions],
  ["allOf", stripList],
  ["anyOf", stripList],
  ["items", stripDescriptions],
  ["not", stripDescriptions],
  ["oneOf", stripList],
  ["patternProperties", stripNamed],
  ["properties", stripNamed],
]);

function stripDescriptions(schema: unknown): unknown {
  if (!isMapping(schema)) return schema;
  const { description: _, ...rest } = schema;
  return mapValues(rest, (inside, key) => SCHEMAS.get(key)?.(inside) ?? inside);
}

function stripList(schemas: unknown): unknown {
  return Array.isArray(schemas) ? schemas.map(stripDescriptions) : schemas;
}

function stripNamed(schemas: unknown): unknown {
  return isMapping(schemas) ? mapValues(schemas, stripDescriptions) : schemas;
}
