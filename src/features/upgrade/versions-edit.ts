import { readFile, stat } from "node:fs/promises";
import { editVersions } from "../../spec/edit/versions-edit.ts";
import type { Castle } from "../../spec/castle.ts";
import { decodeEditableText } from "../../support/decode-text.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { runForCastle, specChangedError, type SpecSource } from "../../cluster/node/spec-edit.ts";
import { type Versions, withVersions } from "../../spec/versions.ts";

/**
 * Writes the versions that run now into castle.yaml, and changes no other byte of it.
 * @returns the file as it is now
 * @throws CastleError spec/changed, spec/not-editable
 */
export async function writeVersions(
  source: SpecSource,
  versions: Partial<Versions>,
  { files }: Castle,
): Promise<SpecSource> {
  const { path, file, text } = source;
  const edited = editVersions(text, file, versions, files);
  if (edited.text !== text) {
    if (decodeEditableText(await readFile(path)) !== text) throw specChangedError(path);
    await writeFileAtomic(path, edited.text, (await stat(path)).mode % 0o1000);
  }
  return { ...source, text: edited.text };
}

export function runWithVersions(run: CastleRun, versions: Partial<Versions>): CastleRun {
  return runForCastle(run, { castle: withVersions(run.castle, versions) });
}
