import { type Examination, reachableControlPlanes, reachableNodes } from "./examination.ts";
import type { Finding, RuleFinding } from "../../manifests/read/finding.ts";
import type { ObjectKind } from "../../manifests/read/objects/cluster-objects.ts";
import type { ManifestInput } from "../../manifests/read/objects/input.ts";

/** What the rules check. */
export interface DoctorInput extends ManifestInput {
  readonly examination?: Examination;
}

/**
 * A finding as a rule returns it: without the rule's ID, and with its relations to other findings. `fix` is for people to
 * read. A command that they can run as it is goes into `command`, even if `fix` names it too.
 */
export interface FindingBody extends Omit<RuleFinding, "disease" | "evidence"> {
  /** What was read, and where. */
  readonly evidence?: RuleFinding["evidence"];
  /** Identifies why the object is not ready. A rule reports each cause once. */
  readonly cause?: string;
  /** Findings that replace this one: "OBJECT" for any with a `cause`, or "RULE OBJECT". */
  readonly explainedBy?: readonly string[];
  /** Never reported alone, because the object may just be waiting. */
  readonly isOnlySymptom?: boolean;
}

/** A rule's findings, which are empty if it passed, or the reason why it has no result. */
export type Verdict = readonly FindingBody[] | { readonly unknown: string };

/**
 * A pure function of what castle has read from files or from a cluster. `health.ts` selects the rules that say whether a
 * cluster works, which users know as checks. `diagnose.ts` selects those that find causes.
 */
export interface Rule {
  /** Stable, for scripts. */
  readonly id: string;
  /** For `castle health`, the condition that holds if nothing is found. Otherwise the problem. */
  readonly title: string;
  /** By default, a rule applies to every cluster. */
  readonly appliesTo?: (examination: Examination) => boolean;
  /** Why the rule has nothing to judge. Unlike with `appliesTo`, `castle health` still lists it. */
  readonly explainSkip?: (examination: Examination) => string | false;
  /** Kinds that the rule must be able to list in a running cluster. */
  readonly requiredKinds?: readonly ObjectKind[];
  /** Why the rule cannot be checked, if it needs more than Kubernetes objects. */
  readonly unknown?: (examination: Examination) => string | undefined;
  /** The rule relies fully or partly on ARP in the cluster's network. */
  readonly byArp?: true;
  /** What the verdict does not cover. `castle health` shows it with any verdict. */
  readonly explainLimit?: (examination: Examination) => string | undefined;
  /** A result that `castle health` shows after the title. */
  readonly describe?: (examination: Examination) => string | undefined;
  readonly diagnose: (input: DoctorInput) => Verdict;
}

/** A verdict, or the reason from `explainSkip`. */
export type Outcome = Verdict | { readonly skipped: string };

/** Runs a rule, unless it is skipped or lacks its data. @returns undefined if it does not apply to this cluster */
export function applyRule(rule: Rule, input: DoctorInput): Outcome | undefined {
  const { examination, unread } = input;
  if (examination !== undefined && rule.appliesTo?.(examination) === false) return undefined;
  const skipped = examination && rule.explainSkip?.(examination);
  if (typeof skipped === "string") return { skipped };
  const kind = rule.requiredKinds?.find((one) => unread?.has(one) === true);
  const unknown = kind === undefined ? examination && rule.unknown?.(examination) : unread?.get(kind);
  return unknown === undefined ? rule.diagnose(input) : { unknown };
}

/** The `diagnose` of a rule that reads only the examination of a running cluster. It finds nothing in files. */
export function onCluster(judge: (examination: Examination) => Verdict): Rule["diagnose"] {
  return ({ examination }) => (examination === undefined ? [] : judge(examination));
}

/** The `unknown` of a rule that needs at least one node. */
export function needsNodes(examination: Examination): string | undefined {
  return reachableNodes(examination).length === 0 ? "none of the nodes responded" : undefined;
}

/** The `unknown` of a rule that needs at least one control plane. */
export function needsControlPlanes(examination: Examination): string | undefined {
  return reachableControlPlanes(examination).length === 0
    ? "none of the control planes responded"
    : undefined;
}

/** Only the fields that `castle health`, `castle status`, and the dashboard show. */
export function toFinding({ severity, object, message, fix, application }: FindingBody): Finding {
  return {
    severity,
    object,
    message,
    ...(fix !== undefined && { fix }),
    ...(application !== undefined && { application }),
  };
}
