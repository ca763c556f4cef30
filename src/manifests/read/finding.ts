/** A problem in the cluster. It is not thrown: `castle health` prints it and exits with code 3. */
export interface Finding {
  /** `critical`: all or part of the cluster is down. `warning`: it may fail soon or has no redundancy. */
  readonly severity: "critical" | "warning";
  /** The affected object, for example a node's name or Deployment kube-system/coredns. */
  readonly object: string;
  readonly message: string;
  /** The next command, or the change to make. */
  readonly fix?: string;
  /** The affected application; undefined for nodes and the platform. */
  readonly application?: string;
}

/** A check's findings (empty if it passed), or the reason it has no result. */
export type Verdict = readonly Finding[] | { readonly unknown: string };

/** A finding with the evidence for its cause. */
export interface Diagnosis extends Finding {
  /** The rule's ID. */
  readonly disease: string;
  readonly evidence: readonly string[];
  /** The command that fixes the problem or opens the place to fix it. */
  readonly command?: string;
  /** Other objects that fail because of this problem. */
  readonly symptoms?: readonly string[];
}
