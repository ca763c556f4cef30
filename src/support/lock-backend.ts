/** A lock in a place that all operators of a cluster can reach. */
export interface HeldLock {
  readonly text: string;
  /** Identifies exactly this state, for compare-and-swap. */
  readonly version: string;
}

/** Lock storage that is updated only by compare-and-swap: if two processes change the same state, only one succeeds. */
export interface LockBackend {
  /** For messages: the Git ref or the hypervisor. */
  readonly description: string;
  /** Undefined: the lock is free. */
  read(): Promise<HeldLock | undefined>;
  /**
   * Replaces the state that was read; undefined: there was none.
   * @returns the version of the new state; undefined: another process was faster
   */
  take(text: string, seen: HeldLock | undefined): Promise<string | undefined>;
  /** Replaces the text of this process's lock. @returns like `take`; undefined: the lock belongs to another process now */
  renew(text: string, own: HeldLock): Promise<string | undefined>;
  /** Does nothing if the lock belongs to another process now. */
  release(own: HeldLock): Promise<void>;
}
