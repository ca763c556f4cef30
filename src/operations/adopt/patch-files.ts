import { isDeepStrictEqual } from "node:util";
import { stringify } from "yaml";
import type { Secret } from "../../support/secret.ts";
import { type ConfigEdit, toPatches } from "../../talos/config-edits.ts";
import { extractCredentials } from "./credentials.ts";

export interface PatchFolder {
  readonly folder: string;
  /** The text of each file, by its path from castle.yaml. */
  readonly files: Map<string, string>;
  /** The credentials that the files refer to. */
  readonly values: Map<string, Secret>;
}

const YAML_OPTIONS = { compat: "yaml-1.1", lineWidth: 0, aliasDuplicateObjects: false } as const;

/** Adds the file `FOLDER/NAME.yaml`, and what it refers to. */
export function writePatchFile(target: PatchFolder, name: string, edits: readonly ConfigEdit[]): void {
  // castle hides every value of a patch that has a credential, so the other settings get their own.
  const documents = [false, true]
    .flatMap((isSecret) => toPatches(edits.filter((edit) => hasCredential(edit) === isSecret)))
    .map((patch) => stringify(extractCredentials(patch, target.values), YAML_OPTIONS));
  target.files.set(`${target.folder}/${name}.yaml`, documents.join("---\n"));
}

export function hasCredential(edit: ConfigEdit): boolean {
  return toPatches([edit]).some((patch) => !isDeepStrictEqual(extractCredentials(patch, new Map()), patch));
}
