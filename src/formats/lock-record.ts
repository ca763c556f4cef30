import { z } from "zod";
import { processIdentityShape } from "../support/process-identity.ts";
import { parseJson } from "../support/json.ts";

const recordShape = z.object({
  castle: z.string(),
  /** The holder's command: "up". */
  work: z.string(),
  user: z.string(),
  host: z.string(),
  process: processIdentityShape,
  /** ISO 8601, by the holder's clock: when the lock was taken, and when it was last renewed. */
  since: z.iso.datetime(),
  renewed: z.iso.datetime(),
  /** Distinguishes two locks of the same process. */
  mark: z.string(),
});

/** The content of the lock while an operator changes a cluster. */
export type LockRecord = Readonly<z.infer<typeof recordShape>>;

/** Undefined: not a valid lock record, so it counts as free. */
export function parseLockRecord(text: string): LockRecord | undefined {
  return recordShape.safeParse(parseJson(text)).data;
}
