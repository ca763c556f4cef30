import { stringify } from "yaml";
import { sortKeys } from "../support/sort-keys.ts";
import type { Manifest } from "./manifest.ts";

/** What a reader looks for first; every other key comes in alphabetical order. */
const FIRST = ["apiVersion", "kind", "metadata", "name", "namespace"];

/** YAML of the objects, one a document: the same objects always give the same bytes. */
export function manifestText(header: string, manifests: readonly Manifest[]): string {
  return `# ${header}\n${manifests.map(documentText).join("---\n")}`;
}

function documentText(value: unknown): string {
  return stringify(sortKeys(value, FIRST), {
    // Go's YAML reader follows YAML 1.1, where `on`, `no` and 1:30 are no strings.
    compat: "yaml-1.1",
    lineWidth: 0,
    aliasDuplicateObjects: false,
  });
}
