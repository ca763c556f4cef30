import { rm } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import { tryReadJson } from "../../support/json.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import type { CastleHome } from "../../formats/home/paths.ts";
import type { SpecEdit } from "./spec-edit.ts";

const noteShape = z.object({
  /** The worker's name. */
  name: z.string(),
  /** castle.yaml before and after the worker was added, with the versions at that time. */
  before: z.string(),
  after: z.string(),
});

/** The worker that an upgrade has added, kept in the cluster's home until it is gone. */
export type SpareWorker = z.infer<typeof noteShape>;

export const spareNoteFile = ({ folder }: Pick<CastleHome, "folder">): string =>
  join(folder, "upgrade-spare.json");

/** Undefined: there is none. */
export async function readSpare(home: Pick<CastleHome, "folder">): Promise<SpareWorker | undefined> {
  return noteShape.safeParse(await tryReadJson(spareNoteFile(home))).data;
}

/** Called when the user removes the spare, so that an upgrade does not delete a later node with the same name. */
export async function forgetRemovedSpare({ home }: CastleRun, { castle }: SpecEdit): Promise<void> {
  const spare = await readSpare(home);
  if (castle.nodes.every(({ name }) => name !== spare?.name)) await rm(spareNoteFile(home), { force: true });
}
