import type { Report } from "../../../../support/journal/step.ts";
import type { CastleNode } from "../../../../spec/castle.ts";
import type { MachineProblem } from "../../plan.ts";
import { readOwnMachine } from "../machine-changes.ts";
import { joinTags } from "../ownership.ts";
import { ownershipTag, JOINING_TAG, PENDING_TAG } from "../../../../formats/proxmox/tags.ts";
import type { Guest } from "../proxmox-client.ts";
import { isRefusal } from "../proxmox-failure.ts";
import { adapt } from "./adapt.ts";
import { formatMembership, listFilteredCards, listMissing, readMemberships } from "./memberships.ts";
import { type Kind, KINDS, type Membership } from "../../../../formats/secrets/machine-records.ts";
import {
  findPredecessors,
  type InheritanceQuery,
  listPendingKinds,
  mayInherit,
  type Predecessor,
} from "./records.ts";
import {
  adviseGrants,
  explainRefusal,
  isOfBackup,
  isOfFailover,
  type JoinAccess,
  NEEDS_REPLICAS,
  type Obstacle,
  readJoinAccess,
  staysInBackups,
} from "./refusals.ts";
import { checkTarget, listJobs, waitForRemovals } from "./replication.ts";
import { tryJoin } from "./requests.ts";

/** A machine that is new, or has pending memberships. */
interface Heir {
  readonly node: CastleNode;
  readonly guest: Guest;
  readonly old: Predecessor | undefined;
}

interface Failure {
  readonly heir: Heir;
  readonly membership: Membership;
  readonly obstacle: Obstacle;
}

type Attempt = (guest: Guest, membership: Membership) => Promise<Obstacle | undefined>;

const isNew = ({ tags }: Guest) => tags.includes(JOINING_TAG);
const isIncomplete = (guest: Guest) => isNew(guest) || listPendingKinds(guest.tags).length > 0;

/** Gives new machines their pools, permissions, and firewalls, without which they must not start. */
export async function protectNewMachines(query: InheritanceQuery, report: Report): Promise<void> {
  const kinds = KINDS.slice(0, KINDS.indexOf("backup"));
  const failures = await join(query, await listHeirs(query, isNew), kinds, (...given) =>
    tryJoin(query, ...given),
  );
  // `joinMachines` repeats the others, and reports them.
  for (const failure of failures.filter(({ membership }) => membership.kind === "rule"))
    report({ type: "warning", message: describeFailure(query, failure).message });
}

const LATE_RULE = { reason: "added now, it would precede the other rules", remedy: "add it in Proxmox" };

/**
 * Gives machines the other memberships of their predecessors, and what is pending. That follows their start, because the
 * HA manager starts a machine, and a job locks it. What fails becomes a warning, and stays pending.
 */
export async function joinMachines(query: InheritanceQuery, report: Report): Promise<void> {
  const { client, signal } = query;
  const awaited = await listHeirs(query, (guest) => guest.tags.includes(`${PENDING_TAG}replication`));
  if (awaited.length > 0)
    await waitForRemovals(
      query,
      awaited.map(({ guest }) => guest.vmid),
    );
  const heirs = await listHeirs(query, isIncomplete);
  const failures = await join(query, heirs, KINDS, async (guest, membership) =>
    membership.kind === "rule" ? LATE_RULE : tryJoin(query, guest, membership),
  );
  for (const { message, hint } of describeAll(query, heirs, failures))
    report({ type: "warning", message, hint });
  for (const heir of heirs.filter(hasRecord)) {
    const machine = await readOwnMachine(client, { ...query, node: heir.node }, signal);
    const pending = failures
      .filter((one) => one.heir === heir && staysPending(one))
      .map((one) => PENDING_TAG + one.membership.kind);
    const others = machine.tags.filter((tag) => tag !== JOINING_TAG && !tag.startsWith(PENDING_TAG));
    const form = { tags: joinTags([...others, ...pending]) };
    if (form.tags === joinTags(machine.tags)) continue;
    await client.changeMachine(machine, { action: "config", form }, signal).catch((error: unknown) => {
      // A job or the HA manager may have locked it already.
      if (!isRefusal(error)) throw error;
      const message = `The tags of ${heir.node.name} still mark it as incomplete: ${error.message}`;
      report({ type: "warning", message, hint: error.hint ?? "run castle up again later" });
    });
  }
}

/** What `joinMachines` would report about pending memberships, or restore. Changes nothing. */
export async function listPending(query: InheritanceQuery): Promise<readonly MachineProblem[]> {
  const heirs = await listHeirs(query, isIncomplete);
  const failures = await join(query, heirs, KINDS, async (_, { kind }) =>
    kind === "rule" ? LATE_RULE : { reason: "it is pending" },
  );
  return describeAll(query, heirs, failures);
}

async function listHeirs(
  query: InheritanceQuery,
  isWanted: (guest: Guest) => boolean,
): Promise<readonly Heir[]> {
  const { castle, client, signal } = query;
  const nodes = castle.nodes.filter((node) => mayInherit(castle, node));
  const guests = (nodes.length === 0 ? [] : await client.machines(signal)).filter(
    (guest) => guest.tags.includes(ownershipTag(castle.name)) && isWanted(guest),
  );
  if (guests.length === 0) return [];
  const hosts = await client.hosts(signal);
  const found = nodes.flatMap((node) =>
    guests
      .filter(({ vmid, host }) => vmid === node.vmid && hosts.get(host) === "online")
      .map((guest) => ({ node, guest })),
  );
  const predecessors = await findPredecessors(
    query,
    found.map(({ node }) => node),
  );
  return found.map((heir) => ({ ...heir, old: predecessors.get(heir.node.name) }));
}

function hasRecord({ guest, old }: Heir): boolean {
  return (
    old !== undefined &&
    listPendingKinds(guest.tags).every((kind) => old.memberships.some((one) => one.kind === kind))
  );
}

/** An added node loses nothing. */
function staysPending({ heir, obstacle }: Failure): boolean {
  return heir.old?.node.name === heir.node.name && obstacle.isFinal !== true;
}

async function join(
  query: InheritanceQuery,
  heirs: readonly Heir[],
  kinds: readonly Kind[],
  attempt: Attempt,
): Promise<readonly Failure[]> {
  if (heirs.length === 0) return [];
  const access = await readJoinAccess(query, query.connection.pool);
  const surveys = [];
  for (const heir of heirs)
    if (heir.old !== undefined)
      surveys.push({ heir, old: heir.old, ...(await survey(query, access, heir, heir.old)) });
  const failures: Failure[] = [];
  // Kind by kind, because an HA rule about several machines needs all of them under high availability.
  for (const kind of kinds) {
    for (const { heir, old, missing, targets } of surveys) {
      const isUnreplicated =
        missing.some((one) => one.kind === "ha") &&
        (targets.size > 0 ||
          failures.some(
            (one) => one.heir === heir && one.membership.kind === "replication" && !one.obstacle.isFinal,
          ));
      for (const membership of missing.filter((one) => one.kind === kind)) {
        const ofTarget = kind === "replication" ? targets.get(membership.name) : undefined;
        const ofFailover = isUnreplicated && isOfFailover(membership) ? NEEDS_REPLICAS : undefined;
        const refusal = explainRefusal(access, heir.node, old, membership);
        const obstacle = refusal
          ? { ...ofTarget, ...refusal }
          : (ofTarget ?? ofFailover ?? (await attempt(heir.guest, membership)));
        if (obstacle !== undefined) failures.push({ heir, membership, obstacle });
      }
    }
  }
  return failures;
}

/** What a machine lacks, and the obstacles on the replication targets that it has never reached. */
async function survey(query: InheritanceQuery, access: JoinAccess, { node, guest }: Heir, old: Predecessor) {
  const [{ memberships, unread }, options, jobs] = await Promise.all([
    readMemberships(query, guest),
    query.client.options(guest, "next", query.signal),
    listJobs(query, [node]),
  ]);
  // A token that cannot list backup jobs has left the machine's ID in them.
  const isLeft =
    isNew(guest) &&
    old.node.name === node.name &&
    unread.some(({ kinds }) => kinds.includes("backup")) &&
    staysInBackups(access, old);
  const wanted = old.memberships
    .filter((one) => !(isLeft && isOfBackup(one)))
    .map((one) => adapt(one, old, { ...node, host: guest.host }));
  const targets = new Map<string, Obstacle>();
  for (const { name } of wanted.filter(({ kind }) => kind === "replication")) {
    const isReached = jobs.some(({ target, fields }) => target === name && Number(fields["last_sync"]) > 0);
    const obstacle = isReached ? undefined : await checkTarget(query, guest.vmid, name);
    if (obstacle !== undefined) targets.set(name, obstacle);
  }
  return { missing: listMissing(wanted, [...memberships, ...listFilteredCards(node, options)]), targets };
}

function describeAll(
  query: InheritanceQuery,
  heirs: readonly Heir[],
  failures: readonly Failure[],
): readonly MachineProblem[] {
  const unrecorded = heirs
    .filter((heir) => !hasRecord(heir))
    .map(({ node, guest }) => ({
      node: node.name,
      message: `${node.name} may lack its pool, firewall, and jobs in Proxmox: this copy of the secret store has no record of them`,
      hint: `pull the secret store of the run that deleted its last machine, and run castle up; or set them yourself, and remove the tag ${isNew(guest) ? JOINING_TAG : `${PENDING_TAG}*`} from VM ${node.vmid}`,
    }));
  return [...unrecorded, ...failures.map((failure) => describeFailure(query, failure))];
}

function describeFailure({ connection }: InheritanceQuery, failure: Failure): MachineProblem {
  const {
    heir: { node },
    membership,
    obstacle,
  } = failure;
  const steps = [
    ...adviseGrants(connection.token, [obstacle]),
    ...(obstacle.remedy === undefined ? [] : [obstacle.remedy]),
  ];
  const retry = `${steps.length > 0 ? "then " : ""}castle up tries again; to do without it, remove the tags ${PENDING_TAG}* from VM ${node.vmid}`;
  return {
    node: node.name,
    message: `${node.name} (VM ${node.vmid}) did not inherit ${formatMembership(membership)}: ${obstacle.reason}`,
    hint: staysPending(failure) ? [...steps, retry].join("; ") : "if the machine needs it, add it in Proxmox",
  };
}
