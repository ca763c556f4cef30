import { join } from "node:path";
import { rm } from "node:fs/promises";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { runStep } from "../../../support/journal/step.ts";
import { hasAdoptedMachine } from "../../../spec/adoption.ts";
import { hasGuestAgent } from "../../../spec/driver.ts";
import { IMAGE_TYPE, machineAddress } from "../address.ts";
import { describeChange, EMPTY_PLAN, listResources, type PlanSummary, summarizeCreation } from "../plan.ts";
import { findOrphans, findSupersededImages, type Orphan, writeImports } from "./adoption.ts";
import { IMAGE_DOWNLOAD_TIMEOUT_S } from "./image.ts";
import { shapeNewMachines } from "./inheritance/shape.ts";
import { updateMachine } from "./machine-changes.ts";
import { addMachineChanges, refusalHint } from "./machine-plan.ts";
import { assertHostsOnline, findOfflineResources } from "./offline-hosts.ts";
import { assertOwned } from "./ownership.ts";
import { summarize } from "./plan-summary.ts";
import { type ProxmoxClient, withProxmox } from "./proxmox-client.ts";
import { tagNewMachines } from "./resource-pool.ts";
import type { MachineSpec } from "./setting.ts";
import { prepareState, readState, type StateMachine, type StateResource } from "./state-file.ts";
import { findTakeover, isTaken, removeTakeover, writeTakeover } from "./takeover.ts";
import { type TerraformOptions, TerraformSession } from "./terraform-session.ts";
import { startsLater } from "./virtual-machine.ts";
import { listHolders } from "./adopted-disks/inventory.ts";

const PLAN_FILE = "castle.tfplan";
/** Milliseconds. An apply downloads the Talos image, creates the machines and waits until they are running. */
const TIMEOUTS = {
  plan: 300_000,
  apply: IMAGE_DOWNLOAD_TIMEOUT_S * 1000 + 1_800_000,
  short: 60_000,
} as const;
/** How long Terraform waits for another one, for example one that outlived a killed castle. */
const LOCK = "-lock-timeout=60s";

export interface PlanOptions {
  /** Addresses of the only resources to plan for; existing machines are then not compared. */
  readonly targets?: readonly string[];
  readonly signal?: AbortSignal | undefined;
}

/**
 * Plans, creates and deletes the cluster's machines. Terraform never updates one: `updateMachine` does, and it never
 * interrupts a running machine. Every call can be interrupted or killed at any moment and repeated.
 * @throws CastleError infra/*, command/interrupted, command/timed-out
 */
export class Terraform {
  readonly #options: TerraformOptions;
  readonly #session: TerraformSession;
  #planned: { readonly summary: PlanSummary; readonly needsTerraform: boolean } | undefined;

  constructor(options: TerraformOptions) {
    this.#options = options;
    this.#session = new TerraformSession(options);
  }

  /** Writes the configuration and fetches the provider. Idempotent. */
  async init(signal?: AbortSignal): Promise<void> {
    await this.#session.prepare(signal);
    await prepareState(this.#options.directory);
  }

  /**
   * Compares the cluster with what exists, adopting machines and images of ours that the state lost. The plan is kept
   * for `apply`.
   */
  async plan({ targets = [], signal }: PlanOptions = {}): Promise<PlanSummary> {
    this.#planned = undefined;
    const holders = await this.#withClient((client) => listHolders({ ...this.#options, client, signal }));
    this.#session.holders = holders;
    await this.init(signal);
    await this.#withClient((client) => assertHostsOnline(client, this.#options.castle, { signal }));
    await this.#leaveOfflineHosts(signal);
    await this.#undoTakeover(signal);
    await this.#forgetSupersededImages(signal);
    const adopts = listResources(await this.#adopt(signal));
    const resources = await this.#planResources(targets, signal);
    const state = await readState(this.#options.directory);
    const specs = targets.length === 0 ? this.#listSpecs() : [];
    const adopting = { ...resources, adopts, clean: resources.clean && adopts.length === 0 };
    const summary = await this.#withClient((client) =>
      addMachineChanges(adopting, specs, { client, state, holders, signal }),
    );
    this.#planned = { summary, needsTerraform: !adopting.clean };
    return summary;
  }

  async #planResources(targets: readonly string[], signal: AbortSignal | undefined): Promise<PlanSummary> {
    const args = ["plan", "-json", "-input=false", "-detailed-exitcode", `-out=${PLAN_FILE}`, LOCK];
    const outcome = await this.#session.call([...args, ...targets.map((target) => `-target=${target}`)], {
      timeout: TIMEOUTS.plan,
      accept: [2],
      signal,
    });
    if (outcome.exitCode === 0) return EMPTY_PLAN;
    if (outcome.planned.length > 0 && outcome.planned.every(({ action }) => action === "create")) {
      // Avoids one provider start when creating a new cluster.
      return summarizeCreation(outcome.planned.map(({ resource }) => resource.addr));
    }
    const shown = await this.#session.call(["show", "-json", PLAN_FILE], { timeout: TIMEOUTS.short, signal });
    // Some versions print their warnings about the CLI configuration to standard output.
    return summarize(shown.stdout.split("\n").findLast((line) => line.startsWith("{")) ?? "");
  }

  /** The guest agent's device is never removed here: a Talos that still has the extension does not boot without it. */
  #listSpecs(): readonly MachineSpec[] {
    const { castle, connection } = this.#options;
    return castle.nodes.map((node) => ({
      castle,
      node,
      connection,
      guestAgent: hasGuestAgent(node) ? true : undefined,
    }));
  }

  /**
   * Applies the last plan (or a new one), except for updates that restart a machine.
   * @throws CastleError infra/plan-refused, infra/foreign-machine
   */
  async apply(signal?: AbortSignal): Promise<PlanSummary> {
    const planned = this.#planned?.summary ?? (await this.plan({ signal }));
    if (planned.refusal !== undefined) {
      throw new CastleError("infra/plan-refused", {
        message: planned.refusal,
        hint: refusalHint(planned),
        details: { replaces: planned.replaces, destroys: planned.destroys },
      });
    }
    for (const message of planned.notes ?? []) this.#options.report({ type: "warning", message });
    await this.#prepareNewMachines(signal);
    if (planned.clean) return planned;
    const touched = [...planned.updates, ...planned.replaces, ...planned.destroys];
    await this.#assertOwned(
      touched.flatMap(({ machine }) => (machine === undefined ? [] : [machine])),
      signal,
    );
    const needsTerraform = this.#planned?.needsTerraform === true;
    // A plan can be applied once: after a failure it is outdated.
    this.#planned = undefined;
    const { directory, report } = this.#options;
    for (const message of planned.conflicts ?? []) report({ type: "warning", message });
    await this.#updateMachines(planned, signal);
    if (!needsTerraform) return planned;
    await this.#session.call(["apply", "-json", "-input=false", LOCK, PLAN_FILE], {
      timeout: TIMEOUTS.apply,
      signal,
    });
    await rm(join(directory, PLAN_FILE), { force: true });
    await writeImports(directory, []);
    await this.#tagNewMachines(signal);
    await this.#prepareNewMachines(signal);
    await this.#startRemaining(planned, signal);
    return planned;
  }

  #tagNewMachines(signal: AbortSignal | undefined): Promise<void> {
    const { castle, connection } = this.#options;
    return withProxmox(connection, (client) => tagNewMachines({ castle, connection, client, signal }));
  }

  async #prepareNewMachines(signal: AbortSignal | undefined): Promise<void> {
    const { castle, connection, report, beforeStart } = this.#options;
    await withProxmox(connection, (client) =>
      shapeNewMachines({ castle, connection, client, signal }, report),
    );
    await beforeStart?.();
  }

  async #startRemaining({ creates }: PlanSummary, signal: AbortSignal | undefined): Promise<void> {
    const created = new Set(creates.map(({ address }) => address));
    const held = new Set(this.#session.holders.map(({ node }) => node));
    const starting = this.#listSpecs()
      .filter(({ node }) => created.has(machineAddress(node.name)))
      .filter(({ node, connection }) => startsLater(node, connection) || held.has(node.name))
      .map((spec) => withProxmox(spec.connection, (client) => updateMachine(client, spec, signal)));
    await Promise.allSettled(starting);
    await Promise.all(starting);
  }

  /** A machine that fails to start does not block the others. */
  async #updateMachines({ updates }: PlanSummary, signal: AbortSignal | undefined): Promise<void> {
    const updating = this.#listSpecs().map(async (spec) => {
      const change = updates.find(({ machine, restarts }) => !restarts && machine?.vmid === spec.node.vmid);
      if (change === undefined) return;
      const step = {
        id: `infra-update-${spec.node.name}`,
        title: `${change.title}: ${describeChange(change)}`,
      };
      await runStep(this.#options.report, step, () =>
        withProxmox(spec.connection, (client) => updateMachine(client, spec, signal)),
      );
    });
    await Promise.allSettled(updating);
    await Promise.all(updating);
  }

  /**
   * Makes the next plan import the cluster's resources that are missing from the state, after a lost state or a kill
   * between creating and saving a machine.
   * @returns the addresses of what was found
   */
  async #adopt(signal?: AbortSignal): Promise<readonly string[]> {
    const { directory, report } = this.#options;
    const adopted = new Set(
      this.#options.castle.nodes.filter(hasAdoptedMachine).map(({ name }) => machineAddress(name)),
    );
    // They enter the state only to be deleted.
    await this.#forget(
      (await readState(directory)).filter(({ address }) => adopted.has(address)),
      signal,
    );
    const orphans = (await this.#findOrphans(signal)).filter(({ address }) => !adopted.has(address));
    await writeImports(directory, orphans);
    for (const { title } of orphans) {
      report({ type: "warning", message: `${title} exists but is not in Terraform's state: importing it` });
    }
    return orphans.map(({ address }) => address);
  }

  /**
   * Deletes the cluster's machines and images, including those that the state has lost.
   * @returns the names of the machines that were deleted
   * @throws CastleError infra/foreign-machine before anything is deleted
   */
  async destroy(signal?: AbortSignal): Promise<readonly string[]> {
    this.#planned = undefined;
    const { directory } = this.#options;
    await this.init(signal);
    await this.#leaveOfflineHosts(signal);
    await this.#tagNewMachines(signal);
    await this.#takeOver(signal);
    const state = await readState(directory);
    const machines = state.flatMap(({ machine }) => (machine === undefined ? [] : [machine]));
    if (state.length === 0) return [];
    await this.#delete(machines, [], signal);
    await removeTakeover(directory);
    return machines.map(({ name }) => name);
  }

  /**
   * Deletes single machines of the cluster, control planes too: the caller has removed them from etcd before. The rest
   * of the cluster and the images stay.
   * @returns the names of the machines that were deleted
   * @throws CastleError infra/foreign-machine before anything is deleted
   */
  async remove(nodes: readonly string[], signal?: AbortSignal): Promise<readonly string[]> {
    this.#planned = undefined;
    await this.init(signal);
    await this.#leaveOfflineHosts(signal);
    await this.#undoTakeover(signal);
    await this.#tagNewMachines(signal);
    const targets = nodes.map((node) => `-target=${machineAddress(node)}`);
    const known = async () => {
      const state = await readState(this.#options.directory);
      const wanted = state.filter(({ address }) => targets.includes(`-target=${address}`));
      return wanted.flatMap(({ machine }) => (machine === undefined ? [] : [machine]));
    };
    if ((await known()).length < nodes.length) await this.#adoptOnly(nodes, signal);
    const machines = await known();
    if (machines.length === 0) return [];
    await this.#delete(machines, targets, signal);
    return machines.map(({ name }) => name);
  }

  async #delete(
    machines: readonly StateMachine[],
    targets: readonly string[],
    signal?: AbortSignal,
  ): Promise<void> {
    await this.#assertOwned(machines, signal);
    await prepareState(this.#options.directory, [], this.#options.unpurged);
    const destroy = ["apply", "-destroy", "-json", "-input=false", "-auto-approve", LOCK];
    await this.#session.call([...destroy, ...targets], { timeout: TIMEOUTS.apply, signal });
  }

  /**
   * Finds the cluster's resources that are missing from the state. The configuration then uses the images' existing
   * names.
   */
  async #findOrphans(signal: AbortSignal | undefined): Promise<readonly Orphan[]> {
    const { castle, connection, directory } = this.#options;
    const state = await readState(directory);
    const orphans = await this.#withClient((client) =>
      findOrphans(castle, connection, { client, state, ...(signal === undefined ? {} : { signal }) }),
    );
    const images = orphans.filter(({ address }) => address.startsWith(`${IMAGE_TYPE}.`));
    if (images.length > 0) await this.#session.configure(images.map(({ id }) => id));
    return orphans;
  }

  /** Adopts only the given machines, if they are missing from the state. */
  async #adoptOnly(nodes: readonly string[], signal: AbortSignal | undefined): Promise<void> {
    const { directory } = this.#options;
    const orphans = await this.#findOrphans(signal);
    const addresses = new Set(nodes.map((node) => machineAddress(node)));
    await writeImports(
      directory,
      orphans.filter(({ address }) => addresses.has(address)),
    );
  }

  /** Adds the cluster's untracked resources to the state without changing them. */
  async #takeOver(signal: AbortSignal | undefined): Promise<void> {
    const { castle, connection, directory } = this.#options;
    await writeImports(directory, []);
    const state = await readState(directory);
    const takeover = await this.#withClient((client) =>
      findTakeover(castle, connection, { client, state, ...(signal === undefined ? {} : { signal }) }),
    );
    for (const warning of takeover.warnings) this.#options.report({ type: "warning", ...warning });
    await writeTakeover(directory, takeover);
    if (takeover.imports.length === 0) return;
    const targets = takeover.imports.map(({ to }) => `-target=${to}`);
    await this.#session.call(["apply", "-json", "-input=false", "-auto-approve", LOCK, ...targets], {
      timeout: TIMEOUTS.apply,
      signal,
    });
  }

  /**
   * Resources on an offline host cannot be read or deleted. They are removed from the state and found by their tag
   * later.
   */
  async #leaveOfflineHosts(signal: AbortSignal | undefined): Promise<void> {
    const hosts = await this.#withClient((client) => client.hosts(signal));
    await this.#forget(findOfflineResources(await readState(this.#options.directory), hosts), signal);
  }

  /** If a forgotten image is not adopted again, `destroy` finds it by its name. */
  async #forgetSupersededImages(signal: AbortSignal | undefined): Promise<void> {
    const { castle, connection, directory } = this.#options;
    const state = await readState(directory);
    const superseded = await withProxmox(connection, (client) =>
      findSupersededImages(castle, connection, { client, state, signal }),
    );
    await this.#forget(superseded, signal);
  }

  async #forget(resources: readonly StateResource[], signal: AbortSignal | undefined): Promise<void> {
    if (resources.length === 0) return;
    const addresses = resources.map(({ address }) => address);
    await this.#session.call(["state", "rm", LOCK, ...addresses], { timeout: TIMEOUTS.short, signal });
  }

  /** Undoes the takeover of a `destroy` that was killed: the next plan adopts the machines by their own names. */
  async #undoTakeover(signal: AbortSignal | undefined): Promise<void> {
    const { directory } = this.#options;
    await removeTakeover(directory);
    const taken = (await readState(directory)).filter((resource) => isTaken(resource));
    await this.#forget(taken, signal);
  }

  async #assertOwned(machines: readonly StateMachine[], signal: AbortSignal | undefined): Promise<void> {
    if (machines.length === 0) return;
    const found = await this.#withClient((client) =>
      Promise.all(machines.map(({ host, vmid }) => client.machine(host, vmid, signal))),
    );
    for (const machine of found) if (machine !== undefined) assertOwned(this.#options.castle.name, machine);
  }

  #withClient<T>(use: (client: ProxmoxClient) => Promise<T>): Promise<T> {
    return withProxmox(this.#options.connection, async (client) => {
      // With a wrong token the provider retries for a minute; one cheap call fails immediately.
      await client.version();
      return await use(client);
    });
  }
}
