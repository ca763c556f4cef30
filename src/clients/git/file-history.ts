/** One commit of the branch, with its changes to one file. */
export interface FileCommit {
  readonly commit: string;
  /** ISO 8601, the committer's. */
  readonly at: string;
  readonly message: string;
  /** Lines that it added to that file, without the plus. */
  readonly added: readonly string[];
}

/**
 * `git log` of one file, by whatever names it had: a record for each commit, its fields, then its patch, which
 * `parseFileLog` reads.
 */
export const FILE_LOG_ARGS = [
  "log",
  "--format=%x1e%H%x1f%cI%x1f%B%x1f",
  "--follow",
  "--no-ext-diff",
  "--no-textconv",
  "--no-color",
  "-p",
  "-U0",
  "-m",
  "--first-parent",
];

export function parseFileLog(log: string): readonly FileCommit[] {
  return log
    .split("\x1e")
    .filter((record) => record !== "")
    .map((record) => {
      const [commit = "", at = "", message = "", patch = ""] = record.split("\x1f");
      const added = patch.split("\n").filter((line) => line.startsWith("+") && !line.startsWith("+++ "));
      return { commit, at, message, added: added.map((line) => line.slice(1).replace(/\r$/, "")) };
    });
}

/** The value of a trailer, such as `Castle-Digest: …`. */
export function findTrailer({ message }: Pick<FileCommit, "message">, name: string): string | undefined {
  return new RegExp(`^${name}: (.+)$`, "m").exec(message)?.[1]?.trim();
}
