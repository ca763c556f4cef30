import type { Quorum } from "./quorum.ts";
import type { MembershipReport } from "./membership-report.ts";

/** What brings a castle back whose etcd has no quorum, and what is lost by it. */
export interface RecoveryOption {
  readonly command: string;
  readonly loses: string;
}

/**
 * The ways out of a lost quorum, the cheapest first; none where quorum holds.
 * @param backup the arguments of `castle restore` that name the newest; undefined: there is none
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
  // Both begin with a reset, which a machine has to take: one that hangs, or is another castle's, is deleted first.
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
