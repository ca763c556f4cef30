import type { Quorum } from "./quorum.ts";
import type { MembershipReport } from "./membership-report.ts";

/** A command that recovers a cluster after quorum loss, and the data that it loses. */
export interface RecoveryOption {
  readonly command: string;
  readonly loses: string;
}

/**
 * The options for recovering from quorum loss, least destructive first; none if etcd has quorum.
 * @param backup the `castle restore` arguments that select the latest backup; undefined: there is none
 */
export function findRecoveryOptions(
  membership: MembershipReport,
  { state, status }: Quorum,
  backup: string | undefined,
): readonly RecoveryOption[] {
  if (state !== "lost" || status === undefined) return [];
  const off = membership.nodes.filter(
    ({ name, machine }) =>
      machine === "stopped" &&
      membership.spec.some((node) => node.name === name && node.role === "controlplane"),
  );
  const enough = status.tolerance + off.length >= 0;
  // Both start with a reset. A machine that hangs or belongs to another cluster cannot be reset, so it is deleted
  // first.
  const isUnresponsive = membership.nodes.some(
    ({ machine, answer }) => machine === "running" && (answer === "silent" || answer === "foreign"),
  );
  const first = isUnresponsive ? "castle down --yes && " : "";
  return [
    ...(enough
      ? [{ command: "castle up", loses: `nothing: it powers on ${off.map(({ name }) => name).join(", ")}` }]
      : []),
    ...(backup === undefined
      ? []
      : [
          {
            command: `${first}castle restore ${backup}`,
            loses: "everything written to etcd since that backup",
          },
        ]),
    {
      command: `${first}castle rebuild --yes`,
      loses: "etcd data that is not in Git or the secret store, and every volume on the nodes",
    },
  ];
}
