import { stringify } from "yaml";
import { sortKeys } from "../../support/sort-keys.ts";
import type { Manifest } from "./manifest.ts";

/** These keys come first for readability; the rest are sorted alphabetically. */
const FIRST = ["apiVersion", "kind", "metadata", "name", "namespace"];

/** The objects as deterministic YAML, one per document. */
export function manifestText(header: string, manifests: readonly Manifest[]): string {
  return `# ${header}\n${manifests.map(documentText).join("---\n")}`;
}

function documentText(value: unknown): string {
  return stringify(sortKeys(value, FIRST), {
    // Go's YAML reader follows YAML 1.1, where `on`, `no` and 1:30 are not strings.
    compat: "yaml-1.1",
    lineWidth: 0,
    aliasDuplicateObjects: false,
  });
}
