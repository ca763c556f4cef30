export const TEST_STATES = ["accepted", "ready", "failed", "unknown", "planned"] as const;

/** The outcome for one receiver, for the heartbeat, for the ping, or for Prometheus. It contains no credential. */
export interface TestResult {
  readonly name: string;
  /** `ready`: it passed a check that sends nothing. */
  readonly state: (typeof TEST_STATES)[number];
  readonly message: string;
  readonly hint?: string;
}
