import { CastleError } from "../../support/errors/castle-error.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { waitUntilDiscovered } from "../infrastructure/discovery.ts";
import { runStep } from "../../support/journal/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { tryPoll } from "../../support/poll.ts";
import type { EtcdMember } from "../../clients/talos/etcd.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { readEtcdMembership, readMembers } from "../infrastructure/etcd/membership.ts";
import { assertQuorumSafe } from "../infrastructure/etcd/quorum-guard.ts";
import { LearnerPromotion } from "../infrastructure/etcd/learner-promotion.ts";
import type { NodeClients } from "../infrastructure/node-clients.ts";
import { EtcdRevival } from "../node/failed-etcd.ts";

/** Milliseconds for discovery to list a configured node. */
const DISCOVERY_TIMEOUT_MS = 5_000;

/** Milliseconds for a control plane of a new cluster to become a voter before the next one starts. */
const VOTE_TIMEOUT_MS = 30_000;

/**
 * Lets new control planes join an existing etcd one at a time: the next one starts once the previous one is a voter,
 * because etcd accepts one learner at a time, and each join affects the quorum. In a new cluster the others start as
 * soon as discovery lists the first. If they are staggered, the third and later ones each wait until the previous one
 * is a voter. Workers start after them: they have to wait for the API anyway, and a lab's control planes boot faster
 * without them.
 */
export class JoinQueue {
  readonly #run: CastleRun;
  readonly #clients: NodeClients;
  readonly #gate: DiscoveryGate;
  readonly #revival: EtcdRevival;
  #isEstablished = false;
  readonly #waiting: Set<string>;
  readonly #isStaggered: boolean;
  readonly #planesConfigured: Promise<void>;
  #releaseWorkers: () => void = () => {};
  #previous: Promise<unknown> = Promise.resolve();

  /** @param isStaggered only for a new cluster whose etcd is bootstrapped meanwhile */
  constructor(run: CastleRun, clients: NodeClients, { isStaggered } = { isStaggered: false }) {
    this.#run = run;
    this.#isStaggered = isStaggered;
    this.#clients = clients;
    this.#revival = new EtcdRevival(run, clients);
    const names = controlPlanes(run.castle).map(({ name }) => name);
    this.#waiting = new Set(names);
    this.#planesConfigured = new Promise((resolve) => {
      this.#releaseWorkers = resolve;
    });
    this.#gate = new DiscoveryGate(names, (configure) =>
      waitUntilDiscovered(run, DISCOVERY_TIMEOUT_MS, configure),
    );
  }

  /** Records that a control plane is already configured for this cluster. */
  markEstablished(): void {
    this.#isEstablished = true;
    this.#gate.open();
    this.#releaseWorkers();
  }

  /** @param configure gives the node its first configuration @throws CastleError lifecycle/quorum, lifecycle/timed-out */
  async join<T>(node: CastleNode, configure: () => Promise<T>): Promise<T> {
    if (node.role === "worker") {
      await this.#planesConfigured;
      return configure();
    }
    try {
      return await this.#gate.pass(node.name, () => this.#joinInOrder(node, configure));
    } finally {
      this.#waiting.delete(node.name);
      if (this.#waiting.size === 0) this.#releaseWorkers();
    }
  }

  async #joinInOrder<T>(node: CastleNode, configure: () => Promise<T>): Promise<T> {
    if (!this.#isEstablished) {
      const planes = controlPlanes(this.#run.castle);
      const before = planes[planes.indexOf(node) - 1];
      // Two control planes that join etcd at the same time conflict, and Talos waits 30 seconds before it retries. One
      // that fails to join must not block the others.
      if (this.#isStaggered && before !== undefined && before !== planes[0])
        await this.#tryVote(before.name, { timeout: VOTE_TIMEOUT_MS });
      return configure();
    }
    const turn = this.#previous.then(() => this.#join(node, configure));
    this.#previous = turn.catch(() => undefined);
    return turn;
  }

  async #join<T>(node: CastleNode, configure: () => Promise<T>): Promise<T> {
    const [run, clients] = [this.#run, this.#clients];
    const { name } = node;
    const membership = await readEtcdMembership(run, clients);
    // An earlier run was interrupted before the bootstrap, or etcd has no quorum: joining is impossible either way.
    if (membership === undefined) return configure();
    const stale = new Set(membership.members.filter((member) => member.name === name).map(({ id }) => id));
    const step = { id: `join-${name}`, title: `${name} joins etcd and becomes a voter` };
    const { outcome } = await runStep(run.report, step, async () => {
      const assessed = await assertQuorumSafe(run, clients, {
        what: `Adding ${name} to etcd`,
        step: () => ({ kind: "add", member: name }),
        timeout: run.timeout,
      });
      const outcome = await configure();
      await this.#waitForVote(name, stale);
      return { outcome, detail: assessed?.reason ?? "promoted to voter" };
    });
    return outcome;
  }

  async #waitForVote(name: string, stale: ReadonlySet<string>): Promise<void> {
    const { timeout, report } = this.#run;
    let last = "it is not a member yet";
    const onLook = async (own: EtcdMember | undefined) => {
      await this.#revival.check(true);
      last =
        this.#revival.problems.join("; ") ||
        (own === undefined ? "it is not a member yet" : "it is a learner");
      report({ type: "progress", id: `join-${name}`, message: last });
    };
    if (await this.#tryVote(name, { stale, timeout, onLook })) return;
    throw new CastleError("lifecycle/timed-out", {
      message: `${name} did not become an etcd voter within ${timeout / 1000} s: ${last}`,
      hint: "castle ghosts shows the cause; run the same command again to resume",
    });
  }

  /** Promotes learners until the control plane votes. @returns false if it does not within the timeout */
  async #tryVote(name: string, { stale, timeout, onLook }: VoteWait): Promise<boolean> {
    const [run, clients] = [this.#run, this.#clients];
    const promotion = new LearnerPromotion(run, clients);
    const check = async () => {
      const members = (await readMembers(run, clients)) ?? [];
      const own = members.find((member) => member.name === name && stale?.has(member.id) !== true);
      await onLook?.(own);
      if (own?.learner === false) return true;
      promotion.offer(members);
      return undefined;
    };
    try {
      return (await tryPoll(check, { interval: 250, timeout, signal: run.signal })) === true;
    } finally {
      await promotion.end();
    }
  }
}

interface VoteWait {
  /** Stale members with the same name. */
  readonly stale?: ReadonlySet<string>;
  /** Milliseconds. */
  readonly timeout: number;
  /** Called on every poll, with the member if there is one. */
  readonly onLook?: (own: EtcdMember | undefined) => Promise<void>;
}

/**
 * Holds new control planes back until discovery lists the first. Their etcd waits for the bootstrap, but loses half a
 * minute if none of the members that discovery lists by then has an etcd.
 */
export class DiscoveryGate {
  readonly #first: string | undefined;
  readonly #waitUntilKnown: <T>(configure: () => Promise<T>) => Promise<T>;
  readonly #opened: Promise<void>;
  #isOpen = false;
  #open: () => void = () => {};

  /**
   * @param names of the control planes, in the spec's order
   * @param waitUntilKnown configures a node and waits, up to a limit, until discovery lists it
   */
  constructor(
    [first, ...others]: readonly string[],
    waitUntilKnown: <T>(configure: () => Promise<T>) => Promise<T>,
  ) {
    // A single control plane has none to hold back.
    this.#first = others.length === 0 ? undefined : first;
    this.#waitUntilKnown = waitUntilKnown;
    this.#opened = new Promise((resolve) => {
      this.#open = resolve;
    });
    if (this.#first === undefined) this.open();
  }

  /** Lets all of them through, because a control plane of this cluster already exists. */
  open(): void {
    this.#isOpen = true;
    this.#open();
  }

  /** Configures a node when it is its turn. The others follow the first even if that fails. */
  async pass<T>(name: string, configure: () => Promise<T>): Promise<T> {
    if (name !== this.#first) {
      await this.#opened;
      return configure();
    }
    try {
      return await (this.#isOpen ? configure() : this.#waitUntilKnown(configure));
    } finally {
      this.open();
    }
  }
}
