import type { Castle, CastleNode } from "../../spec/castle.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { poll } from "../../support/poll.ts";
import type { EtcdMember } from "../../clients/talos/etcd.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { type MembershipRun, hasAddress, readMembers } from "../infrastructure/etcd/membership.ts";
import { LearnerPromotion } from "../infrastructure/etcd/learner-promotion.ts";
import type { NodeClients } from "../infrastructure/node-clients.ts";
import type { EtcdRevival } from "./failed-etcd.ts";
import { LOST_ETCD_HINT } from "../infrastructure/etcd/quorum-guard.ts";

/** Waits until etcd's voters are exactly the cluster's control planes, and promotes learners. */
export async function waitForVoters(
  run: CastleRun,
  clients: NodeClients,
  revival?: EtcdRevival,
): Promise<{ detail: string }> {
  const { castle, report, signal, timeout } = run;
  const names = controlPlanes(castle).map(({ name }) => name);
  const promotion = new LearnerPromotion(run, clients);
  const noResponse = "no control plane responded";
  let last = noResponse;
  try {
    await poll(
      async () => {
        const members = await readMembers(run, clients);
        await revival?.check(members !== undefined);
        const problems = revival?.problems.join("; ") ?? "";
        if (members === undefined) {
          if (problems !== "") report({ type: "progress", id: "etcd", message: (last = problems) });
          return undefined;
        }
        const voters = members.filter(({ learner }) => !learner).map(({ name }) => name);
        const learners = members
          .filter(({ learner }) => learner)
          .map(({ name }) => (name === "" ? "unstarted" : name));
        last =
          problems ||
          `voters: ${voters.join(", ")}${learners.length === 0 ? "" : `; learners: ${learners.join(", ")}`}`;
        report({ type: "progress", id: "etcd", message: last, done: voters.length, total: names.length });
        assertMembersKnown(castle, members);
        if (problems === "" && names.every((name) => voters.includes(name))) return true;
        promotion.offer(members);
        return undefined;
      },
      {
        interval: 250,
        timeout,
        signal,
        onTimeout: () =>
          new CastleError("lifecycle/timed-out", {
            message: `etcd did not have ${names.length} voters within ${timeout / 1000} s; ${last}`,
            hint:
              last === noResponse
                ? `castle talosctl -- dmesg shows what etcd is waiting for; if it is the image or time sync, correct network.dns, network.ntp or the registry credentials, and run castle up; ${LOST_ETCD_HINT}`
                : "castle ghosts shows what is blocking etcd; castle talosctl -- service etcd",
          }),
      },
    );
  } finally {
    await promotion.end();
  }
  return { detail: `${names.length} ${names.length === 1 ? "voter" : "voters"}` };
}

/**
 * Checks, before anything is touched, for members that would make the wait above fail.
 * @param leaving nodes to be removed: one that is a member under another name may be removed, even if it is not the
 *   only one
 * @throws CastleError lifecycle/foreign-node
 */
export async function assertVotersKnown(
  run: MembershipRun,
  clients: NodeClients,
  leaving: readonly CastleNode[],
): Promise<void> {
  assertMembersKnown(run.castle, (await readMembers(run, clients)) ?? [], leaving);
}

function assertMembersKnown(
  castle: Pick<Castle, "nodes">,
  members: readonly EtcdMember[],
  leaving: readonly CastleNode[] = [],
): void {
  const known = new Set(controlPlanes(castle).map(({ name }) => name));
  const extra = members.filter(({ name, learner }) => !learner && !known.has(name));
  const misnamed = controlPlanes(castle).filter(({ address }) =>
    extra.some((member) => hasAddress(member, address)),
  );
  const areOurs = extra.length === misnamed.length;
  const isFixed = misnamed.some(({ name }) => leaving.some((node) => node.name === name));
  if (extra.length === 0 || (areOurs && isFixed)) return;
  const [first] = areOurs ? misnamed : [];
  throw new CastleError("lifecycle/foreign-node", {
    message: `etcd has voters that are not in castle.yaml: ${extra.map(({ id, name }) => name || id).join(", ")}`,
    hint:
      first === undefined
        ? "add them back to castle.yaml; or, if they are gone: castle ghosts, then castle ghosts --cure"
        : `castle ghosts --cure; if that finds none, ${first.name} is a member under another name: run git pull if this checkout is outdated; otherwise castle up corrects its hostname, and castle reboot ${first.name} then renames the member`,
    details: { members: members.map(({ id, name, peerUrls }) => ({ id, name, peerUrls })) },
  });
}
