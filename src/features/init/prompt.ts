import type { Secret } from "../../support/secret.ts";

/** A person at a terminal. Nothing that passes through it is logged. Answers are trimmed. */
export interface Prompt {
  readonly say: (text: string) => void;
  readonly ask: (question: string) => Promise<string>;
  /** The terminal does not show the answer. */
  readonly askHidden: (question: string) => Promise<Secret>;
}

/** Calls `work` with the terminal, and frees it afterward. */
export type Dialogue = <T>(work: (prompt: Prompt) => Promise<T>) => Promise<T>;
