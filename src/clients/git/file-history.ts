/** One commit of the branch that changed a file. */
export interface FileCommit {
  readonly commit: string;
  /** ISO 8601, the committer's. */
  readonly at: string;
  readonly message: string;
  /** ID of the file's content after it; zeros if it deleted the file. */
  readonly blob: string;
}

/** `git log` of one file, by whatever names it had, in the format that `parseFileLog` reads. */
export const FILE_LOG_ARGS = [
  "log",
  "--format=%x1e%H%x1f%cI%x1f%B%x1f",
  "--follow",
  "--no-color",
  "--raw",
  "--no-abbrev",
  "-m",
  "--first-parent",
];

export function parseFileLog(log: string): readonly FileCommit[] {
  return log
    .split("\x1e")
    .filter((record) => record !== "")
    .map((record) => {
      const [commit = "", at = "", message = "", change = ""] = record.split("\x1f");
      // :OLD_MODE NEW_MODE OLD_ID NEW_ID STATUS
      return { commit, at, message, blob: change.trim().split(" ")[3] ?? "" };
    });
}

/** The value of a trailer, such as `Castle-Digest: …`. */
export function findTrailer({ message }: Pick<FileCommit, "message">, name: string): string | undefined {
  return new RegExp(`^${name}: (.+)$`, "m").exec(message)?.[1]?.trim();
}
