import type { Examination } from "./examination.ts";
import type { Verdict } from "../../manifests/read/finding.ts";

/** A health check: a pure function of an examination. */
export interface Check {
  /** Stable, for scripts: etcd-healthy, vip-holder … */
  readonly id: string;
  /** The condition that holds if the check passes. */
  readonly title: string;
  /** The result is unknown if none of these nodes responded. */
  readonly requires?: "nodes" | "control planes";
  /** By default, a check applies to every cluster. */
  readonly appliesTo?: (examination: Examination) => boolean;
  /** Why the check has nothing to judge. Unlike with `appliesTo`, it is still listed. */
  readonly explainSkip?: (examination: Examination) => string | false;
  /** What the verdict does not cover. It is shown with any verdict, and does not change it. */
  readonly explainLimit?: (examination: Examination) => string | undefined;
  /** A result that is worth showing, after the title. */
  readonly describe?: (examination: Examination) => string | undefined;
  readonly judge: (examination: Examination) => Verdict;
}
