import { CastleError } from "../../support/errors/castle-error.ts";
import { formatProblems } from "../problem-text.ts";
import { parseSpec } from "../parse.ts";
import type { EditedSpec } from "./spec-edit.ts";
import { editYaml } from "./yaml-edit.ts";
import type { SpecFiles } from "../references.ts";

/**
 * Sets these versions in castle.yaml and preserves every other byte.
 * @throws CastleError spec/invalid, spec/not-editable
 */
export function editVersions(
  text: string,
  file: string,
  versions: { readonly talos?: string; readonly kubernetes?: string },
  files?: SpecFiles,
): EditedSpec {
  const before = parseSpec(text, file, files);
  const changes = (["talos", "kubernetes"] as const).flatMap((product) => {
    const value = versions[product];
    const isSaid = "castle" in before && before.spec[product]?.version === value;
    return value === undefined || isSaid ? [] : [{ path: [product, "version"] as const, value }];
  });
  const edited = changes.length === 0 ? text : editYaml(text, changes);
  const after = parseSpec(edited, file, files);
  if ("castle" in after) return { text: edited, castle: after.castle };
  throw new CastleError("spec/invalid", {
    message: `${file} would not be valid with these versions:\n${formatProblems(after.problems, edited)}`,
    hint: "fix these errors, and run the same command again",
    details: { faults: after.problems },
  });
}
