import { clusterErrors } from "./catalogue/cluster.ts";
import { commandErrors } from "./catalogue/command.ts";
import { labErrors } from "./catalogue/lab.ts";
import { platformErrors } from "./catalogue/platform.ts";
import { publishErrors } from "./catalogue/publish.ts";
import type { CatalogueEntry } from "./exit-code.ts";

const entries = {
  ...commandErrors,
  ...clusterErrors,
  ...platformErrors,
  ...publishErrors,
  ...labErrors,
} as const satisfies Record<string, CatalogueEntry>;

export type ErrorCode = keyof typeof entries;

/** All error codes. A test checks that docs/errors.md lists exactly these. */
export const catalogue: Readonly<Record<ErrorCode, CatalogueEntry>> = entries;
