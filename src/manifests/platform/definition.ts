import { mapValues } from "es-toolkit";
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

/** Keywords that contain subschemas: a single one, a list, or a map. All other keywords hold values and are not changed. */
const SINGLE = new Set(["additionalProperties", "items", "not"]);
const LISTED = new Set(["allOf", "anyOf", "oneOf"]);
const NAMED = new Set(["patternProperties", "properties"]);

function stripDescriptions(schema: unknown): unknown {
  if (!isMapping(schema)) return schema;
  const { description: _, ...rest } = schema;
  return mapValues(rest, (inside, key: string) => {
    if (LISTED.has(key) && Array.isArray(inside)) return inside.map(stripDescriptions);
    if (NAMED.has(key) && isMapping(inside)) return mapValues(inside, stripDescriptions);
    return SINGLE.has(key) ? stripDescriptions(inside) : inside;
  });
}
