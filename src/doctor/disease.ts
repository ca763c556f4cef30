import type { Castle } from "../spec/castle.ts";
import type { Examination } from "./examination.ts";
import type { Finding } from "./finding.ts";
import type { ObjectKind, PodDetails } from "./manifests/cluster-objects.ts";
import type { LooseDocument, Manifest } from "./manifests/manifest.ts";

/** Objects that a cluster gets beside those that were read, and that no file names: a Helm chart's, a remote base's. */
export interface UnseenObjects {
  /** Undefined: any. */
  readonly namespace?: string | undefined;
  /** For example "Helm chart grafana". */
  readonly source: string;
  /** FILE:LINE */
  readonly origin: string;
}

/** The doctor's input: objects, values that become objects, and the data of a castle around them. */
export interface DoctorInput {
  readonly manifests: readonly Manifest[];
  /** Helm values and the like. */
  readonly others: readonly LooseDocument[];
  /** See `findUnseenObjects` of unseen.ts, which knows HelmReleases and the like among the manifests as well. */
  readonly unseen?: readonly UnseenObjects[];
  /**
   * Objects of other apps of the same repository, which may or may not run in the same cluster: they count as present.
   */
  readonly elsewhere?: readonly Manifest[];
  /** The Flux or Argo CD objects that the cluster starts from. They are not in `manifests` unless an app applies them. */
  readonly roots?: readonly Manifest[];
  /** In a repository whose apps bring others, none brings these: they may never reach a cluster, and nothing is critical. */
  readonly isLeftOver?: boolean;
  /** When a cluster returned its objects; undefined: they lie in files, and no cluster was queried. */
  readonly at?: Date;
  /** Kinds that the cluster did not return, with its reason. */
  readonly unread?: ReadonlyMap<ObjectKind, string>;
  readonly details?: PodDetails | undefined;
  /** The castle whose cluster this is. */
  readonly castle?: Castle;
  readonly examination?: Examination;
}

/** A finding with its cause proved: what was read, word by word. */
export interface Diagnosis extends Finding {
  /** The disease's id. */
  readonly disease: string;
  readonly evidence: readonly string[];
  /** The command that mends it, or that leads to the place where it is mended. */
  readonly command?: string;
  /** Objects that suffer from it: this diagnosis explains what is wrong with them. */
  readonly symptoms?: readonly string[];
}

/** A diagnosis without the name of its disease, and with its relations to others. */
export interface DiagnosisBody extends Omit<Diagnosis, "disease"> {
  /** Identifies what keeps the object from becoming ready. A disease is reported once for each cause. */
  readonly cause?: string;
  /** Diagnoses that replace this one: "OBJECT" for any with a `cause`, or "DISEASE OBJECT". */
  readonly explainedBy?: readonly string[];
  /** It is not reported by itself, because the object may just be waiting. */
  readonly isOnlySymptom?: boolean;
}

export interface Disease {
  /** Stable, for scripts. */
  readonly id: string;
  readonly title: string;
  /** Kinds of a cluster without which the disease cannot be diagnosed. */
  readonly requiredKinds?: readonly ObjectKind[];
  /** Why the disease cannot be diagnosed, if it needs more of a castle than its cluster's objects. */
  readonly unknown?: (examination: Examination) => string | undefined;
  /** ARP on the castle's network shows it, or more of it. */
  readonly byArp?: true;
  readonly diagnose: (input: DoctorInput) => readonly DiagnosisBody[];
}
