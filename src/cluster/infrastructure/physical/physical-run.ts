import type { CastleRun, Confirm } from "../castle-run.ts";

/** A run that may meet machines that castle can neither switch on nor create. */
export interface PhysicalRun extends CastleRun {
  /** Asks before a machine's disk is erased, which the agreement to another change does not cover. */
  readonly confirmErase?: Confirm;
  /** The workers that did not respond; `up` adds to them. Undefined: it waits for every node. */
  readonly absentNodes?: Set<string>;
}
