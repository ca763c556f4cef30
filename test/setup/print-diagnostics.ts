import { afterEach } from "vitest";
import { CastleCommand } from "../e2e/castle-command.ts";
import { collectDiagnostics } from "../e2e/diagnostics.ts";

const printed = new Set<CastleCommand>();

/** Once for each castle: later failures follow from the first. */
async function printDiagnostics(castle: CastleCommand): Promise<void> {
  if (printed.has(castle)) return;
  printed.add(castle);
  console.log(await collectDiagnostics(castle));
}

// Also for a command in beforeAll, after which afterEach does not run.
CastleCommand.onFailure = printDiagnostics;

afterEach(async ({ task }) => {
  if (task.result?.state !== "fail") return;
  // Vitest prints errors only after the last file, which can be hours later.
  console.log(`FAILED ${task.name}\n${task.result.errors?.[0]?.stack}`);
  for (const castle of CastleCommand.prepared) await printDiagnostics(castle);
});
