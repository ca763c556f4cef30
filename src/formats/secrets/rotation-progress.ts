import { z } from "zod";
import { accessShape } from "./backup-access.ts";
import { Secret } from "../../support/secret.ts";

/* The entries `begun-rotation-CREDENTIAL`, from which an interrupted `castle rotate` resumes. */

/** Only public keys, because the old identity can read this. */
export const identityProgressShape = z.object({ old: z.array(z.string()), next: z.string() });

/** `old` stays after the rotation, so that castle can tell whether it has been revoked. */
export const s3ProgressShape = z.object({ old: accessShape, next: accessShape.optional() });

export const volumesKeyProgressShape = z.object({ next: z.string() });

const entriesShape = z.record(z.string(), z.string());
/** Entries of the store. `old` stays after the rotation, so that castle can tell whether it has been revoked. */
const serverShape = z.object({ old: entriesShape, next: entriesShape.optional() });
const labShape = z.object({ labToken: z.string() });
// A cluster that has changed its Git server may have a record of the other kind, which no longer applies.
export const gitProgressShape = serverShape.or(labShape.transform(() => undefined));
export const labGitProgressShape = labShape.or(serverShape.transform(() => undefined));

export type GitEntries = z.infer<typeof entriesShape>;

const changeShape = z
  .object({ from: z.string(), to: z.string() })
  .transform(({ from, to }) => ({ from: new Secret(from), to: new Secret(to) }));
export const sopsProgressShape = z.object({ changes: z.tuple([changeShape], changeShape) });
