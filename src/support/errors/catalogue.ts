import { clusterErrors } from "./catalogue/cluster.ts";
import { commandErrors } from "./catalogue/command.ts";
import { labErrors } from "./catalogue/lab.ts";
import { platformErrors } from "./catalogue/platform.ts";
import { publishErrors } from "./catalogue/publish.ts";
import type { ExitCode } from "./exit-code.ts";

/** The exit code of each error code. docs/reference/errors.md explains them, and a test checks that it lists exactly these. */
export const catalogue = {
  ...commandErrors,
  ...clusterErrors,
  ...platformErrors,
  ...publishErrors,
  ...labErrors,
} as const satisfies Record<string, ExitCode>;

export type ErrorCode = keyof typeof catalogue;
