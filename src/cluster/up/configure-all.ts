import { runStep } from "../../support/journal/step.ts";
import type { CastleNode, Role } from "../../spec/castle.ts";
import type { MachineStartup } from "../infrastructure/machine-startup.ts";
import { updateEmptyMachine } from "../infrastructure/machines.ts";
import { markIfAbsent, omitAbsent } from "../infrastructure/physical/absent-nodes.ts";
import { PowerControl } from "../infrastructure/power-control.ts";
import { confirmLossesEarly } from "../platform/prepare-platform.ts";
import { FoundControlPlanes } from "../node/bootstrap.ts";
import { type ConfigureContext, configureNode, type ConfigureOutcome } from "./configure-node.ts";
import { getNodeConfig } from "../node/identity.ts";
import { JoinQueue } from "./join-queue.ts";
import { assertClusterMatches } from "../node/preconditions.ts";
import { rollChanges, type RollResult } from "./rolling-update.ts";
import { type OpenIdentity, saveKubeconfig } from "./talos-phases.ts";
import type { UpRun } from "./up-run.ts";

/** Configures new nodes and updates the others, before anything waits for health. */
export class NodeConfiguration {
  readonly found: FoundControlPlanes;
  readonly #run: UpRun;
  readonly #startup: MachineStartup;
  readonly #machines: Promise<unknown>;
  /** Undefined until all machines exist. */
  #isCreated: ((node: string) => boolean) | undefined;
  #joinQueue: JoinQueue | undefined;
  #confirmed: Promise<void> | undefined;

  /** @param machines resolves once all machines exist. Each node is configured as soon as its own machine runs. */
  constructor(run: UpRun, startup: MachineStartup, machines: Promise<(node: string) => boolean>) {
    this.found = new FoundControlPlanes(run.castle);
    this.#run = run;
    this.#startup = startup;
    this.#machines = machines;
    machines.then(
      (isCreated) => (this.#isCreated = isCreated),
      () => undefined,
    );
  }

  /** They do not wait for workers: a worker's API responds only after a working control plane has signed its certificate. */
  configureControlPlanes(identity: OpenIdentity): Promise<RoleResult> {
    return this.#configureRole(identity, "controlplane");
  }

  /** Configures the workers, and reports the step for all nodes. @returns those that got their first configuration */
  async configureAll(identity: OpenIdentity, planes: Promise<RoleResult>): Promise<readonly CastleNode[]> {
    const step = { id: "configure", title: "Machine configurations applied" };
    const { added } = await runStep(this.#run.report, step, async () => {
      this.#startup.reportProgress();
      const [first, second] = await Promise.all([planes, this.#configureRole(identity, "worker", planes)]);
      const nodes = [...first.added, ...second.added];
      const counts = {
        new: nodes.length,
        changed: first.changed + second.changed,
        deferred: first.deferred + second.deferred,
        "not responding": this.#run.absentNodes?.size ?? 0,
      };
      const parts = Object.entries(counts).flatMap(([word, count]) =>
        count === 0 ? [] : [`${count} ${word}`],
      );
      return {
        added: nodes,
        detail: parts.join(", ") || "no changes",
        incomplete: counts.deferred + counts["not responding"] > 0,
      };
    });
    return added;
  }

  /** Updates nodes that have a configuration already, one at a time. */
  async roll(
    { configs, clients, isChecked }: OpenIdentity,
    nodes: readonly CastleNode[],
  ): Promise<RollResult> {
    const run = omitAbsent(this.#run);
    if (nodes.length === 0) return { changed: 0, deferred: 0 };
    await this.#machines;
    // Its machines were off when this run began.
    if (!isChecked) await assertClusterMatches(run);
    const beforeDrain = () => saveKubeconfig(run, clients);
    const beforeChanges = () => (this.#confirmed ??= confirmLossesEarly(this.#run));
    return rollChanges({ run, clients, configs: configs.nodes, beforeDrain, beforeChanges }, nodes);
  }

  async #configureRole(identity: OpenIdentity, role: Role, before?: Promise<unknown>): Promise<RoleResult> {
    const [run, startup, { clients }] = [this.#run, this.#startup, identity];
    const power = new PowerControl(run);
    // In a lab all of them share the processors, and would try to join etcd at the same time.
    this.#joinQueue ??= new JoinQueue(run, clients, { isStaggered: run.infrastructure.lab !== undefined });
    const context: ConfigureContext = {
      run,
      clients,
      joinQueue: this.#joinQueue,
      installer: startup.getInstaller(run),
      onFound: this.found.add,
      whenRunning: async (name) => {
        await Promise.allSettled([startup.whenRunning(name), before]);
      },
      // A machine that stops after all were started was reset by an interrupted run.
      powerOn: async (node) => {
        if (this.#isCreated !== undefined && (await power.state(node)) === "stopped") await power.on(node);
      },
      isCreated: (name) => this.#isCreated?.(name) === true,
      prepareEmpty: (node) => updateEmptyMachine(run, node, this.#machines),
    };
    const nodes = run.castle.nodes.filter((node) => node.role === role);
    const outcomes = await Promise.all(
      nodes.map(async (node) => {
        if (run.isRestore === true && run.absentNodes?.has(node.name) === true) return "absent";
        if ((await run.infrastructure.provider(node)).manager === undefined) {
          // No disk is erased while the creation of the other machines can still be refused.
          await Promise.all([this.#machines, before]);
          // A restore has just restarted it.
          if (run.isRestore !== true && (await markIfAbsent(run, clients, node))) return "absent";
        }
        const outcome = await configureNode(context, node, getNodeConfig(identity, node));
        startup.markConfigured(node.name);
        return outcome;
      }),
    );
    await before;
    const select = (outcome: ConfigureOutcome) => nodes.filter((_, index) => outcomes[index] === outcome);
    return { ...(await this.roll(identity, select("already-ours"))), added: select("new") };
  }
}

interface RoleResult extends RollResult {
  readonly added: readonly CastleNode[];
}
