/** Something that is not as it should be. Not an error: `castle health` prints it, with exit code 3. */
export interface Finding {
  /** `critical`: the castle, or a part of it, does not serve. `warning`: it will not for long, or has no reserve. */
  readonly severity: "critical" | "warning";
  /** What it is about, for example a node's name or Deployment kube-system/coredns. */
  readonly object: string;
  readonly message: string;
  /** The next command, or the change to make. */
  readonly fix?: string;
  /** The application that it is about; undefined: the nodes or the platform. */
  readonly application?: string;
}

/** The result of a check: its findings (none: all is well), or why it has no result. */
export type Verdict = readonly Finding[] | { readonly unknown: string };
