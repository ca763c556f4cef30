import type { Examination } from "./examination.ts";
import type { RuleFinding } from "../../manifests/read/finding.ts";
import type { ObjectKind } from "../../manifests/read/objects/cluster-objects.ts";
import type { ManifestInput } from "../../manifests/read/objects/input.ts";

/** What the rules check. */
export interface DoctorInput extends ManifestInput {
  readonly examination?: Examination;
}

/** A finding as a rule returns it: without the rule's ID, and with its relations to other findings. */
export interface FindingBody extends Omit<RuleFinding, "disease"> {
  /** Identifies why the object is not ready. A rule reports each cause once. */
  readonly cause?: string;
  /** Findings that replace this one: "OBJECT" for any with a `cause`, or "RULE OBJECT". */
  readonly explainedBy?: readonly string[];
  /** Never reported alone, because the object may just be waiting. */
  readonly isOnlySymptom?: boolean;
}

export interface Rule {
  /** Stable, for scripts. */
  readonly id: string;
  readonly title: string;
  /** Kinds that the rule must be able to list in a running cluster. */
  readonly requiredKinds?: readonly ObjectKind[];
  /** Why the rule cannot be checked, if it needs more than Kubernetes objects. */
  readonly unknown?: (examination: Examination) => string | undefined;
  /** The rule relies fully or partly on ARP in the cluster's network. */
  readonly byArp?: true;
  readonly diagnose: (input: DoctorInput) => readonly FindingBody[];
}
