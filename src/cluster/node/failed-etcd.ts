import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { etcdHasData } from "../../clients/talos/etcd.ts";
import { getService } from "../../clients/talos/services.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import type { NodeClients } from "../infrastructure/node-clients.ts";
import { bootstrapOnce } from "./bootstrap.ts";
import { changeNode } from "./change-node.ts";
import { planNodeChange } from "./node-change.ts";

const CHECK_INTERVAL_MS = 3_000;
const CALL_TIMEOUT_MS = 5_000;
const PULL_FAILURE = /failed to pull image.*/;

/**
 * Talos gives up on etcd when it cannot pull its image, and its API cannot start that service. This starts it again, once
 * for each control plane.
 */
export class EtcdRevival {
  readonly #run: CastleRun;
  readonly #clients: NodeClients;
  readonly #revived = new Set<string>();
  #checkedAt = Number.NEGATIVE_INFINITY;
  /** Where etcd had failed at the last check, or had not started again yet, and why. */
  problems: readonly string[] = [];

  constructor(run: CastleRun, clients: NodeClients) {
    this.#run = run;
    this.#clients = clients;
  }

  /**
   * Call this while waiting for etcd.
   * @param hasMembers whether a control plane reports the members, so that another one can join
   * @throws CastleError lifecycle/etcd-failed if etcd has failed again
   */
  async check(hasMembers: boolean): Promise<void> {
    if (performance.now() - this.#checkedAt < CHECK_INTERVAL_MS) return;
    const { castle, signal } = this.#run;
    const found = await Promise.all(
      controlPlanes(castle).map(async (node) => {
        const client = await this.#clients.trusted(node);
        const service = await getService(client, "etcd", { signal, deadline: CALL_TIMEOUT_MS }).catch(
          ignoreFailure,
        );
        const { state = "unknown", message = "no response" } = service ?? {};
        // The last line repeats the first one with the cause.
        return { node, state, message: message.trim().replace(/^.*\n\s*/s, "") };
      }),
    );
    const failed = found.filter(({ state }) => state === "Failed");
    this.problems = found
      .filter(
        ({ node, state }) => state === "Failed" || (this.#revived.has(node.name) && state !== "Running"),
      )
      .map(({ node, state, message }) => `etcd on ${node.name} is ${state}: ${message}`);
    for (const { node, message } of failed) {
      const cause = PULL_FAILURE.exec(message)?.[0];
      if (cause !== undefined) await this.#revive(node, cause, hasMembers);
    }
    this.#checkedAt = performance.now();
  }

  async #revive(node: CastleNode, cause: string, hasMembers: boolean): Promise<void> {
    const [run, clients] = [this.#run, this.#clients];
    const { name } = node;
    if (this.#revived.has(name)) {
      throw new CastleError("lifecycle/etcd-failed", {
        message: `etcd on ${name} failed again: ${cause}`,
        hint: "make the image available, or correct the registry settings in talos.patches; then castle up starts etcd again",
        details: { node: name },
      });
    }
    const needsRestart =
      hasMembers || (await etcdHasData(await clients.trusted(node), { signal: run.signal }));
    // A bootstrap request also starts etcd, but on any other node it would create a second cluster.
    if (
      !needsRestart &&
      (node !== controlPlanes(run.castle)[0] || (await bootstrapOnce(run, clients, false)) !== "bootstrapped")
    )
      return;
    this.#revived.add(name);
    run.report({ type: "warning", message: `etcd on ${name} had stopped, and is started again: ${cause}` });
    if (!needsRestart) return;
    const step = { id: `revive-${name}`, title: `${name}: restart for etcd` };
    const change = { ...(await planNodeChange(run, clients, node, {})), restarts: true };
    await runStep(run.report, step, () => changeNode({ run, clients }, node, change, step.id));
  }
}
