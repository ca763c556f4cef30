import { isFailure, ignoreFailure } from "../../../support/errors/failure.ts";
import { controlPlanes } from "../../../spec/control-planes.ts";
import { TalosClient } from "../../../clients/talos/client.ts";
import { type EtcdMember, etcdPromoteMember } from "../../../clients/talos/etcd.ts";
import { createEtcdCredentials } from "../../../clients/talos/etcd-credentials.ts";
import type { Credentials } from "../../../clients/talos/talosconfig.ts";
import type { CastleRun } from "../castle-run.ts";
import type { NodeClients } from "../node-clients.ts";
import { readMemberStatus } from "./membership.ts";

const ETCD_PORT = 2379;
/** Milliseconds. etcd responds immediately; if its port cannot be reached from here, Talos promotes the learner later. */
const PROMOTE_TIMEOUT_MS = 2_000;

export type PromotionRun = Pick<CastleRun, "castle" | "infrastructure" | "store" | "now" | "signal">;

/**
 * Promotes learners as soon as etcd considers them in sync. Talos tries once, usually too early, and retries only after
 * 30 seconds, when there is nothing left to do. Best effort: errors are ignored, because Talos keeps retrying.
 */
export class LearnerPromotion {
  readonly #run: PromotionRun;
  readonly #clients: NodeClients;
  readonly #createCredentials: (run: PromotionRun) => Promise<Credentials | undefined>;
  #credentials: Promise<Credentials | undefined> | undefined;
  #underway: Promise<void> | undefined;
  readonly #connections = new Map<string, TalosClient>();

  constructor(run: PromotionRun, clients: NodeClients, createCredentials = credentialsFromStore) {
    this.#run = run;
    this.#clients = clients;
    this.#createCredentials = createCredentials;
  }

  /** Starts a promotion in the background, one at a time. */
  offer(members: readonly EtcdMember[]): void {
    // Created before there is a learner: etcd checks its members five seconds after its start, and then only every 20.
    this.#credentials ??= this.#createCredentials(this.#run);
    this.#underway ??= this.#promote(members).finally(() => {
      this.#underway = undefined;
    });
    // The caller reports an interruption; `end` throws programming errors.
    this.#underway.catch(() => undefined);
  }

  /** Waits for the promotion that `offer` started. */
  async settled(): Promise<void> {
    await this.#underway;
  }

  async end(): Promise<void> {
    for (const connection of this.#connections.values()) connection.close();
    this.#connections.clear();
    await this.settled();
  }

  async #promote(members: readonly EtcdMember[]): Promise<void> {
    const learner = members.find((member) => member.learner && member.name !== "");
    if (learner === undefined || !(await this.#isAlive(learner))) return;
    const credentials = await this.#credentials;
    if (credentials === undefined) return;
    const voters = new Set(members.filter((member) => !member.learner).map(({ name }) => name));
    for (const node of controlPlanes(this.#run.castle).filter(({ name }) => voters.has(name))) {
      if ((await this.#ask(node, credentials, learner.id)) === "answered") return;
    }
  }

  /** etcd relies on what the learner last acknowledged, but a machine that has failed since must not be promoted. */
  async #isAlive(learner: EtcdMember): Promise<boolean> {
    const node = controlPlanes(this.#run.castle).find(({ name }) => name === learner.name);
    if (node === undefined) return false;
    const status = await readMemberStatus(this.#clients, node, this.#run.signal);
    return status?.id === learner.id && status.leader !== undefined;
  }

  async #ask(
    { name, address }: { readonly name: string; readonly address: string },
    credentials: Credentials,
    learner: string,
  ): Promise<"answered" | "unreachable"> {
    try {
      const endpoint = await this.#run.infrastructure.reach(address, ETCD_PORT);
      const connection =
        this.#connections.get(name) ?? new TalosClient({ endpoint, name: `etcd of ${name}`, credentials });
      this.#connections.set(name, connection);
      const settings = { signal: this.#run.signal, deadline: PROMOTE_TIMEOUT_MS };
      await etcdPromoteMember(connection, learner, settings);
      return "answered";
    } catch (error) {
      if (!isFailure(error)) throw error;
      return error.code === "talos/unreachable" ? "unreachable" : "answered";
    }
  }
}

async function credentialsFromStore({ store, now }: PromotionRun): Promise<Credentials | undefined> {
  try {
    const bundle = await store.get("talos-secrets");
    return bundle === undefined ? undefined : await createEtcdCredentials(bundle, now());
  } catch (error) {
    return ignoreFailure(error);
  }
}
