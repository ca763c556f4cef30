import type { Hold } from "../../backup/volumes/holds.ts";
import { formatClaim } from "../../../manifests/platform/storage/layout.ts";
import { type Advice, suggest } from "../advice.ts";
import { type FindingBody, onCluster, type Rule } from "../rule.ts";

const UNREAD = { unreachable: "the claims were not read" };

export const volumeHolds: Rule = {
  id: "volume-holds",
  title: "No volume waits for an unfinished command",
  appliesTo: ({ volumes }) => volumes !== undefined,
  diagnose: onCluster(({ volumes = UNREAD }) =>
    "unreachable" in volumes ? { unknown: volumes.unreachable } : volumes.holds.map(describeHold),
  ),
};

export function describeHold({ claim, command, recovery }: Hold): FindingBody & Advice {
  return {
    severity: "critical",
    // With the claim's own name, the doctor would hide this behind its finding that the claim is pending.
    object: `Volume ${formatClaim(claim)}`,
    message: recovery
      ? "its pods cannot start until its data is restored"
      : "its pods are stopped for a command that is running or was interrupted",
    ...suggest(command || "castle up"),
  };
}
