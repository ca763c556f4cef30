import type { NodeShutdown } from "../../features/maintenance/shut-down-node.ts";
import type { Castle } from "../../spec/castle.ts";
import { listPhysical } from "../../spec/metal.ts";
import { createResult } from "../create-result.ts";
import { createCommand, formatWarnings, type ResultOf } from "../output.ts";
import { formatList, listNames } from "./maintenance.run.ts";
import { runStop } from "../../features/maintenance/run-stop.ts";
import { CREDENTIAL_TITLES, toCredentialWarning } from "../../features/maintenance/stop-credentials.ts";
import type { StopFlags } from "./maintenance.ts";

export const stopCastle = createCommand(async (context, flags: StopFlags) => {
  const { castle, order, question, credentials, nodes } = await runStop(context, flags);
  if (nodes !== undefined) return formatShutdown(castle, nodes);
  const lines = credentials.flatMap((check) =>
    check.status === "ok"
      ? `✓ ${CREDENTIAL_TITLES[check.name]} works`
      : formatWarnings([toCredentialWarning(check)]),
  );
  return createResult({
    kind: "CastleStopped",
    data: { castle: castle.name, done: false, nodes: order.map((name) => ({ name })), credentials },
    text: [`This would ${question}`, ...lines].join("\n"),
    exit: credentials.every(({ status }) => status === "ok") ? 0 : 3,
  });
});

function formatShutdown(castle: Castle, nodes: readonly NodeShutdown[]): ResultOf<"CastleStopped"> {
  const physical = listNames(listPhysical(castle));
  const isConfirmed = nodes.every(
    ({ name, outcome }) => outcome !== "unconfirmed" || physical.includes(name),
  );
  const forced = listNames(nodes.filter(({ outcome }) => outcome === "forced off"));
  const notes = nodes.flatMap(({ name, reason }) => (reason === undefined ? [] : `${name}: ${reason}`));
  if (forced.length > 0)
    notes.push(
      `castle cut the power of ${forced.join(", ")}, which did not shut down in time. Recent writes may be lost`,
    );
  return createResult({
    kind: "CastleStopped",
    data: { castle: castle.name, done: true, nodes },
    text: `Cluster ${castle.name} ${isConfirmed ? "is stopped" : "was shut down, but castle could not confirm that every machine is off"}${formatList(notes)}\nNext: castle start`,
    exit: forced.length === 0 ? 0 : 3,
  });
}
