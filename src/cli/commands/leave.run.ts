import { join } from "node:path";
import { canAsk } from "../confirm.ts";
import { createResult } from "../create-result.ts";
import { createClusterCommand } from "../cluster-command.ts";
import { runLeave } from "../../features/adopt/run-leave.ts";
import type { LeaveFlags } from "./adopt.ts";

/** @throws CastleError command/usage, lifecycle/not-raised, infra/host-offline */
export const leaveCluster = createClusterCommand(async (context, { to, dryRun, yes }: LeaveFlags) => {
  const { castle } = context;
  // Scripts need no --yes: nothing is destroyed, and castle adopt undoes it.
  const request = { to, dryRun, yes: yes || !canAsk(context) };
  const { folder, files, machines, notes } = await runLeave(context, request);
  const tags = machines.length === 0 ? "" : ` castle's tags from ${machines.join(", ")}`;
  return createResult({
    kind: "CastleLeft",
    data: { castle: castle.name, done: !dryRun, folder, files, machines, notes },
    text: [
      dryRun
        ? `castle leave would write ${files.join(", ")} to ${to}${tags && `, and remove${tags}`}.`
        : `Wrote ${files.join(", ")} to ${to}, readable only by you${tags && `, and removed${tags}`}. The cluster is unchanged.`,
      ...notes.map((note) => `  - ${note}`),
      ...(dryRun
        ? []
        : [
            `Next: talosctl --talosconfig ${join(to, "talosconfig")} health. Keep ${castle.name}.secrets.age as long as you keep castle's backups.`,
          ]),
    ].join("\n"),
  });
});
