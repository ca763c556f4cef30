import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { type MembershipRun, readEtcdMembership } from "../../cluster/infrastructure/etcd/membership.ts";
import { findEtcdChange, pinsEtcd, readEtcdVersions } from "../../cluster/infrastructure/etcd/versions.ts";
import type { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { poll } from "../../support/poll.ts";
import { isOlder, parseVersion } from "../../support/version.ts";
import { etcdCancelDowngrade, etcdEnableDowngrade, etcdValidateDowngrade } from "../../clients/talos/etcd.ts";
import type { CastleNode } from "../../spec/castle.ts";

/*
 * Seconds after its last member starts a new minor version, etcd converts its data, and the previous version refuses to
 * open it. Only the running new version can convert it back, and only while every member takes part.
 */

export interface EtcdDowngrade {
  /** Minor versions of etcd. */
  readonly from: string;
  readonly to: string;
  /** The control plane that gets the calls. */
  readonly node: CastleNode;
  /** The control planes whose etcd does not respond. */
  readonly unreachable: readonly string[];
  /** Whether a member that responds has data that the older version refuses. */
  readonly isConverted: boolean;
}

/** A node's return to an earlier version of Talos. */
interface Rollback {
  readonly name: string;
  readonly from: string;
  readonly to: string;
}

/** The downgrade that has to precede these rollbacks, if any. Changes nothing. */
export async function planEtcdDowngrade(
  run: MembershipRun,
  clients: NodeClients,
  rollbacks: readonly Rollback[],
): Promise<EtcdDowngrade | undefined> {
  for (const node of controlPlanes(run.castle)) {
    const rollback = rollbacks.find(({ name }) => name === node.name);
    const change = rollback && findEtcdChange(rollback.to, rollback.from);
    if (change === undefined || (await pinsEtcd(run, clients, node).catch(ignoreFailure)) === true) continue;
    const { newer: from, older: to } = change;
    const { members, unreachable } = await readEtcdVersions(run, clients);
    // One member with the older version keeps the data of all members at that version.
    if (members.some(({ version }) => isOlder(version, from))) return undefined;
    return {
      from,
      to,
      node,
      unreachable,
      isConverted: members.some(({ storage }) => !isOlder(storage, from)),
    };
  }
  return undefined;
}

const IN_PROGRESS = "downgrade job in progress";

/** Changes nothing. @throws CastleError lifecycle/upgrade-blocked */
export async function assertDowngradable(
  run: MembershipRun,
  clients: NodeClients,
  { from, to, node, isConverted, unreachable }: EtcdDowngrade,
): Promise<void> {
  const blockedError = (reason: string) =>
    new CastleError("lifecycle/upgrade-blocked", {
      message: `The previous Talos needs a downgrade of etcd from ${from} to ${to}, but ${reason}`,
      hint: "every member has to take part; castle doctor shows what is wrong with etcd",
    });
  if (unreachable.length > 0) throw blockedError(`etcd on ${unreachable.join(", ")} does not respond`);
  const electorate = (await readEtcdMembership(run, clients))?.electorate;
  if (electorate === undefined) throw blockedError("no control plane reports its members");
  const unhealthy = [...electorate.voters, ...electorate.learners].find(({ healthy }) => !healthy);
  if (unhealthy !== undefined) throw blockedError(`its member ${unhealthy.id} is not healthy`);
  if (!isConverted) return;
  await etcdValidateDowngrade(await clients.trusted(node), to, { signal: run.signal }).catch(
    (error: unknown) => {
      if (!isFailure(error)) throw error;
      if (!error.message.includes(IN_PROGRESS)) throw blockedError(error.message);
    },
  );
}

/**
 * Returns once every member has data that the older etcd opens. etcd keeps serving meanwhile.
 * @throws CastleError lifecycle/upgrade-failed, talos/…
 */
export async function downgradeEtcd(
  run: CastleRun,
  clients: NodeClients,
  { from, to, node }: EtcdDowngrade,
): Promise<void> {
  const { report, signal, timeout } = run;
  const waitForStorage = (wanted: string) => {
    let pending: readonly string[] = [];
    const isReached = async () => {
      const { members, unreachable } = await readEtcdVersions(run, clients);
      const others = members.filter(({ storage }) => !storage.startsWith(`${wanted}.`));
      pending = [...unreachable, ...others.map((member) => member.node.name)];
      return pending.length === 0 || undefined;
    };
    const onTimeout = () =>
      new CastleError("lifecycle/upgrade-failed", {
        message: `No node was rolled back, because etcd on ${pending.join(", ")} did not reach storage version ${wanted} within ${timeout / 1000} s`,
        hint: `castle talosctl -- -n ${node.address} logs etcd shows why; castle upgrade --undo tries again`,
      });
    return poll(isReached, { interval: 500, timeout, signal, onTimeout });
  };
  const step = { id: "etcd-downgrade", title: `etcd downgraded from ${from} to ${to}` };
  await runStep(report, step, async () => {
    const client = await clients.trusted(node);
    // Talos does not report whether old data comes from an interrupted downgrade or is about to be converted.
    await etcdCancelDowngrade(client, { signal });
    await waitForStorage(from);
    await etcdEnableDowngrade(client, to, { signal });
    await waitForStorage(to);
  });
}

/** A downgrade that no complete rollback followed would keep the data at the older version forever. */
export async function cancelAbandonedDowngrade(run: MembershipRun, clients: NodeClients): Promise<void> {
  const { members } = await readEtcdVersions(run, clients);
  const isBehind = members.every(
    ({ version, storage }) => parseVersion(storage)?.minor !== parseVersion(version)?.minor,
  );
  if (members[0] !== undefined && isBehind)
    await etcdCancelDowngrade(await clients.trusted(members[0].node), { signal: run.signal });
}
