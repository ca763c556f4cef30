import type { MachinePatch } from "../../spec/castle.ts";
import { listInlineManifests } from "../../spec/user-patches.ts";
import { memoize } from "../../support/memoize.ts";
import type { Secret } from "../../support/secret.ts";
import { type ConfigEdit, toPatches } from "../../clients/talos/config-edits.ts";
import { formatYaml } from "../../clients/talos/config-text.ts";
import { extractCredentials } from "./credentials.ts";

export interface PatchFolder {
  readonly folder: string;
  /** The text of each file, by its path from castle.yaml. */
  readonly files: Map<string, string>;
  /** The credentials that the files refer to. */
  readonly values: Map<string, Secret>;
}

const YAML_OPTIONS = { compat: "yaml-1.1", aliasDuplicateObjects: false } as const;

/** What castle does not read from a file as it is: it unifies line ends, drops a byte order mark, and decrypts. */
const ALTERED_IN_FILE = /[\r\0\uFEFF\uFFFD]|ENC\[AES256_GCM,/;

/** Adds the file `FOLDER/NAME.yaml`, and the manifests and credentials that it refers to. */
export function writePatchFile(target: PatchFolder, name: string, edits: readonly ConfigEdit[]): void {
  // castle hides every value of a patch that has a credential, so the other settings go into a separate patch.
  const documents = [false, true]
    .flatMap((isSecret) => toPatches(edits.filter((edit) => hasCredential(edit) === isSecret)))
    .map((patch) => formatPatch(moveManifests(target, extractCredentials(patch, target.values))));
  target.files.set(`${target.folder}/${name}.yaml`, documents.join("---\n"));
}

/** An edit may have megabytes of manifests. */
const scanned = new WeakMap<ConfigEdit, boolean>();

export function hasCredential(edit: ConfigEdit): boolean {
  return memoize(scanned, edit, () => {
    const values = new Map<string, Secret>();
    for (const patch of toPatches([edit])) extractCredentials(patch, values);
    return values.size > 0;
  });
}

/** Replaces the text of each inline manifest with "@FOLDER/manifests/NAME.yaml". */
function moveManifests({ folder, files }: PatchFolder, patch: MachinePatch): MachinePatch {
  const { manifests, key } = listInlineManifests(patch);
  for (const manifest of manifests) {
    const text = manifest[key];
    if (typeof text !== "string" || text === "" || ALTERED_IN_FILE.test(text)) continue;
    const words = String(manifest["name"])
      .toLowerCase()
      .replace(/\.ya?ml$/, "")
      .match(/\w+/g);
    const stem = `${folder}/manifests/${words?.join("-").slice(0, 100) ?? "manifest"}`;
    let path = `${stem}.yaml`;
    for (let count = 2; (files.get(path) ?? text) !== text; count++) path = `${stem}-${count}.yaml`;
    files.set(path, text);
    Object.assign(manifest, { [key]: `@${path}` });
  }
  return patch;
}

/** Escapes what castle would not read from the file as it is. */
function formatPatch(patch: MachinePatch): string {
  const text = formatYaml(patch, YAML_OPTIONS);
  if (!ALTERED_IN_FILE.test(text)) return text;
  return formatYaml(patch, {
    ...YAML_OPTIONS,
    defaultStringType: "QUOTE_DOUBLE",
    defaultKeyType: "PLAIN",
  }).replaceAll(
    /[\uFEFF\uFFFD]|(?<=ENC)\[/g,
    (found) => `\\u${found.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
