import { minorOf } from "../../spec/versions.ts";

/** The state that a node checks before it accepts an upgrade. */
export interface TalosUpgradeRequest {
  readonly from: string;
  readonly to: string;
  /** etcd's members for a control plane; undefined for a worker. */
  readonly members: readonly { readonly started: boolean; readonly healthy: boolean }[] | undefined;
}

/** The Talos installer accepts up to two minor versions in either direction; only one is tested upstream. */
const MAX_MINORS = 1;

/**
 * Why a node would reject this upgrade, by the rules of Talos 1.12 and older; undefined: it would not. Newer ones no
 * longer check etcd, so castle does. A hypervisor that simulates the installer must apply the same rules.
 */
export function explainTalosRefusal({ from, to, members }: TalosUpgradeRequest): string | undefined {
  const minors = minorOf(to) - minorOf(from);
  if (minors < 0) return `it would downgrade from ${from} to ${to}`;
  if (minors > MAX_MINORS) return `it would skip a minor version between ${from} and ${to}`;
  if (members === undefined) return undefined;
  if (members.length === 2) return "etcd has only two members and needs both for quorum";
  if (members.some(({ started }) => !started)) return "an etcd member has not started yet";
  if (members.some(({ healthy }) => !healthy)) return "an etcd member is not healthy";
  return undefined;
}
