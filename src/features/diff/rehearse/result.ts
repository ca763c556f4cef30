export interface RehearsalNote {
  /** KIND NAMESPACE/NAME, or KIND NAME. */
  readonly object: string;
  /** Contains no output of the application or of Flux. */
  readonly message: string;
  /** A container's last lines, or Flux's error, without Secrets' values. It may contain real data: never publish it. */
  readonly log?: string | undefined;
}

export interface RehearsalStage {
  /** `untested`: nothing failed, but a part of the change could not be tried. */
  readonly outcome: "passed" | "failed" | "untested";
  readonly failures: readonly RehearsalNote[];
}

export interface ChangeRehearsal {
  readonly backup: { readonly name: string /** ISO 8601 */; readonly taken: string };
  /** Those whose pods ran on the twin. */
  readonly namespaces: readonly string[];
  /** The objects that work after the change, with what was observed. */
  readonly passed: readonly RehearsalNote[];
  readonly untested: readonly RehearsalNote[];
  readonly change: RehearsalStage;
  readonly revert: RehearsalStage;
}
