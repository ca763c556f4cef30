import type { Quorum } from "./quorum.ts";
import type { MembershipReport, NodeReport } from "./membership-report.ts";
import type { RecoveryOption } from "../documents.ts";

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
  const unresponsive = membership.nodes.filter(
    ({ machine, answer }) => machine === "running" && (answer === "silent" || answer === "foreign"),
  );
  const first = unresponsive.length > 0 ? "castle down && " : "";
  const listUnreachable = (power: NodeReport["machine"]) =>
    membership.nodes.flatMap(({ name, machine, answer }) =>
      machine === power && answer === "silent" ? [name] : [],
    );
  const [unreachable, unknown] = [listUnreachable("running"), listUnreachable("unknown")];
  const machines = unresponsive.length > 0 ? "all machines with their system disks, and " : "";
  const options: RecoveryOption[] = [];
  const offer = (command: string, loses: string) => options.push({ command, loses });
  if (enough) offer("castle start", `nothing: it powers on ${off.map(({ name }) => name).join(", ")}`);
  if (unknown.length > 0)
    offer("castle ghosts", `nothing: ${unknown.join(", ")} may only be off, so check the power first`);
  if (unreachable.length > 0) {
    const advice = "restart the machine or check its network first";
    offer("castle ghosts", `nothing: ${unreachable.join(", ")} may only be slow, so ${advice}`);
  }
  if (backup !== undefined)
    offer(`${first}castle restore ${backup}`, `${machines}everything written to etcd since that backup`);
  const lost = `${machines}etcd data that is not in Git or the secret store; the data disks are kept`;
  offer(`${first}castle rebuild`, lost);
  return options;
}
