import type { PartSet } from "../src/parts/part.ts";
import type { ToolRequirement } from "../src/parts/tool-requirements.ts";

export interface Suite {
  readonly name: string;
  /** Globs of its test files, from the repository's root and without `.test.ts`. */
  readonly tests: readonly string[];
  /** Globs of the code that it covers. Imports cannot tell this, because most tests run castle as a program. */
  readonly covers: readonly string[];
  /** The sets of parts that its labs need. */
  readonly sets?: readonly PartSet[];
  /** The parts that its tests use directly. */
  readonly parts?: readonly string[];
  /** The programs that its tests need besides those of a lab. */
  readonly tools?: readonly ToolRequirement[];
}

export const CHROMIUM = { name: "chromium", package: "chromium" };
export const BARE = ["machines"] as const;
export const PLATFORM = ["machines", "platform"] as const;
export const STORAGE = [...PLATFORM, "storage"] as const;
