interface Subject {
  /** KIND NAMESPACE/NAME, or KIND NAME. */
  readonly object: string;
  /** FILE:LINE, relative to the repository. */
  readonly place?: string | undefined;
  /** Set if the repository has several clusters. */
  readonly cluster?: string | undefined;
}

/** What happens to an object that holds data. */
export interface DataChange extends Subject {
  /**
   * `left-behind`: it still exists, but its application goes on without it.
   * `kept`: it outlives its removal from the repository, which is no loss.
   */
  readonly fate: "deleted" | "recreated" | "left-behind" | "kept";
  readonly reason: string;
  /** The safe order of commits. */
  readonly steps: readonly string[];
  /** The claims that hold the data. Without a name, all claims of the namespace. A name can end with `*`. */
  readonly claims: readonly { readonly namespace: string; readonly name?: string | undefined }[];
}

/** Why the change will not work in a running cluster. */
export interface Problem extends Subject {
  readonly rule: "refused" | "database-major" | "ignored-value" | "lost-variable" | "build-fails";
  readonly message: string;
  readonly fix: string;
}

export interface Restart extends Subject {
  readonly reason: string;
}

export interface ImageChange extends Subject {
  readonly container: string;
  readonly from: string | null;
  readonly to: string | null;
}

export interface ObjectChange extends Subject {
  readonly change: "added" | "removed" | "changed" | "moved";
  readonly owner: string;
  /** Paths of the fields that differ. Values are left out, because any of them may be secret. */
  readonly fields: readonly string[];
}

/** Something that castle could not render, or not exactly. */
export interface Unrendered extends Subject {
  readonly reason: string;
  /** The change affects it, so its result is unknown. */
  readonly isAffected: boolean;
}

/** A finding of the doctor that the base does not have. */
export interface NewFinding extends Subject {
  readonly message: string;
  readonly fix?: string | undefined;
}

export interface DiffReport {
  readonly data: readonly DataChange[];
  readonly problems: readonly Problem[];
  readonly restarts: readonly Restart[];
  readonly images: readonly ImageChange[];
  readonly objects: readonly ObjectChange[];
  readonly findings: readonly NewFinding[];
  readonly unrendered: readonly Unrendered[];
}
