/*
 * What castle and a watcher (src/features/backup/agent/watcher) send each other, one line of JSON at a time. Names and
 * link targets are bytes as Latin-1 text, because they need not be valid UTF-8.
 */
import { z } from "zod";
import { birthsShape } from "../../../../formats/backup/contents.ts";

const entryShape = z.object({
  name: z.string(),
  /** As in stat(2), with the type. */
  mode: z.int(),
  uid: z.int(),
  gid: z.int(),
  links: z.int(),
  size: z.int(),
  /* These may not fit a number. */
  mtimeNs: z.string(),
  inode: z.string(),
  device: z.string(),
  rdev: z.string(),
  target: z.string().optional(),
  /** A file's content: a name in the folder of copies, or the path of a clone. */
  content: z.string().optional(),
  /** The names in a folder that have not changed. */
  kept: z.array(z.string()),
  get changed() {
    return z.array(entryShape);
  },
});

/** A file that has changed, or a folder with a change in it, as it was when it was captured. */
export type ChangedEntry = z.infer<typeof entryShape>;

const totalsShape = z.object({ files: z.int(), bytes: z.int() });

/** Of regular files, as restic counts them. */
export type Totals = z.infer<typeof totalsShape>;

const verdictShape = z.object({ isSame: z.boolean() });

/** The reply to each request, in the order of their use. */
export const REPLY_SHAPES = {
  /** Lists the volume. Whatever is written afterward counts as a change. */
  begin: z.object({ isSmb: z.boolean(), births: birthsShape.optional() }),
  /** Looks for changes in the whole volume. `settled` are the changed files that are no longer being written. */
  compare: z.object({ isSame: z.boolean(), walkMs: z.number(), settled: totalsShape }),
  /** Sets aside what has changed. If a file vanishes meanwhile, `confirm` notices that. */
  capture: z.object({ copyMs: z.number() }),
  /** Whether what `capture` has looked at is still as it was then. */
  confirm: verdictShape,
  /** Whether what `capture` has skipped is still as it was at `begin`. */
  verify: verdictShape,
  /** The captured state. The paths are the node's, and exist as long as the watcher does. */
  describe: z.object({
    root: entryShape.optional(),
    totals: totalsShape,
    copies: z.string().optional(),
    clones: z.array(z.string()),
  }),
};

export type RequestType = keyof typeof REPLY_SHAPES;
export type Reply<Type extends RequestType> = z.infer<(typeof REPLY_SHAPES)[Type]>;
export type Capture = Reply<"describe">;

export interface RequestOptions {
  /** For `begin`: the entries of the top folder that are not backed up. */
  readonly excluded?: readonly string[];
  /** For `begin`: the folders of other volumes, such as a/b. Their files do not identify this one. */
  readonly nested?: readonly string[] | undefined;
  /** For `begin`: other machines may write to it. */
  readonly isShare?: boolean;
  /** For `capture`: looks everywhere, and not only where `compare` has found changes. */
  readonly isWide?: boolean;
  /** For `capture`: a program that is not paused may be writing. */
  readonly hasWriters?: boolean;
  /** For `capture`: it fails as soon as its copies turn out to need longer. */
  readonly timeoutMs?: number;
}

export interface Request extends RequestOptions {
  readonly type: RequestType;
}

/** The reply to a request that has failed. The message is a clause. */
export const failureShape = z.object({ error: z.string() });
