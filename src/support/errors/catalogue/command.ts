import type { ExitCode } from "../exit-code.ts";

/** Usage, castle.yaml, secrets, and the programs that castle downloads. */
export const commandErrors = {
  "command/failed": 1,
  "command/missing": 1,
  "command/disk-full": 1,
  "command/timed-out": 4,
  "command/interrupted": 130,
  "command/usage": 2,
  "command/unexpected": 1,

  "spec/not-found": 2,
  "spec/invalid": 2,
  "spec/not-editable": 1,
  "spec/changed": 1,
  "spec/exists": 1,

  "secrets/identity": 1,
  "secrets/unreadable": 1,
  "secrets/credentials": 1,
  "secrets/refused": 1,
  "secrets/unreachable": 4,
  "secrets/missing": 1,
  "secrets/outdated": 1,
  "secrets/not-durable": 1,
  "secrets/no-version": 1,
  "secrets/no-value": 2,
  "secrets/invalid-value": 2,
  "secrets/conflict": 1,

  "parts/missing": 1,
  "parts/unknown": 2,
  "parts/wrong-hash": 1,
  "parts/busy": 1,
  "parts/tools-missing": 1,
  "parts/disk-full": 1,
  "parts/memory": 1,
  "parts/build-failed": 1,
  "parts/archive-invalid": 1,

  "download/unreachable": 4,
  "download/not-found": 1,
  "download/checksum-mismatch": 1,
  "download/too-large": 1,
  "download/invalid-url": 2,
} as const satisfies Record<string, ExitCode>;
