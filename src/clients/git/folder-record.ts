import { z } from "zod";
import { parseJson } from "../../support/json.ts";
import { blobId } from "./blob-id.ts";
import type { Repository, Tip } from "./repository.ts";

/** A file in the generated folder. It maps the path of each file that castle last wrote there to its Git object ID. */
export const RECORD_FILE = ".castle.json";

const recordShape = z.object({ files: z.record(z.string(), z.string()) });
export type FolderRecord = ReadonlyMap<string, string>;

/** Byte-stable: sorted, no time in it. */
export function renderRecord(files: ReadonlyMap<string, Uint8Array>): Buffer {
  const ids = [...files].map(([path, content]) => [path, blobId(content)] as const);
  const content = {
    about: "castle wrote this folder and will write it again; put your changes into ../overrides",
    files: Object.fromEntries(ids.toSorted(([a], [b]) => (a < b ? -1 : 1))),
  };
  return Buffer.from(`${JSON.stringify(content, undefined, 2)}\n`);
}

/** Returns an empty map for a damaged record, so that no file in the folder counts as castle's own. */
export function parseRecord(text: string | undefined): FolderRecord {
  return new Map(Object.entries(recordShape.safeParse(parseJson(text ?? "")).data?.files ?? {}));
}

export interface RecordedEdit {
  /** From the root of the repository. */
  readonly path: string;
  readonly before: Uint8Array;
  readonly after: Uint8Array;
}

/**
 * Returns the updated record for a file that castle edits in a generated folder, so that the edit does not count as
 * manual. Empty if no record has the file's former content.
 */
export async function recordEdit(
  repository: Repository,
  tip: Tip,
  { path, before, after }: RecordedEdit,
): Promise<ReadonlyMap<string, Uint8Array>> {
  const records = (await repository.entries(tip)).filter(
    (entry) =>
      entry.path.endsWith(`/${RECORD_FILE}`) && path.startsWith(entry.path.slice(0, -RECORD_FILE.length)),
  );
  const contents = await repository.contents(records.map(({ id }) => id));
  const changes = new Map<string, Uint8Array>();
  for (const record of records) {
    const text = contents.get(record.id)?.toString("utf8");
    const inside = path.slice(record.path.length - RECORD_FILE.length);
    const old = blobId(before);
    if (text === undefined || parseRecord(text).get(inside) !== old) continue;
    // Matches both path and ID, because several files may have the same content.
    const [from, to] = [old, blobId(after)].map((id) => `${JSON.stringify(inside)}: "${id}"`);
    changes.set(record.path, Buffer.from(text.replace(from ?? "", to ?? "")));
  }
  return changes;
}
