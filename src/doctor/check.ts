import type { Examination } from "./examination.ts";
import type { Verdict } from "./finding.ts";

/** One question about a castle, answered from an examination's data; it makes no calls of its own. */
export interface Check {
  /** Stable, for scripts: etcd-healthy, vip-holder … */
  readonly id: string;
  /** What is true when nothing is found. */
  readonly title: string;
  /** The nodes whose machine API it needs: if none of them answered, the result is unknown. */
  readonly requires?: "nodes" | "control planes";
  /** Absent: it applies to every castle. */
  readonly appliesTo?: (castle: Examination["castle"]) => boolean;
  readonly judge: (examination: Examination) => Verdict;
}
