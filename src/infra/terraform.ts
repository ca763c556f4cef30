import { rm } from "node:fs/promises";
import { join } from "node:path";
import { CastleError } from "../errors/castle-error.ts";
import type { Castle } from "../spec/castle.ts";
import { controlPlanes } from "../spec/control-planes.ts";
import { IMAGE_TYPE, machineAddress } from "./address.ts";
import { findOrphans, listOtherImages, type Orphan, writeImports } from "./adoption.ts";
import { IMAGE_DOWNLOAD_TIMEOUT_S } from "./image.ts";
import { ownershipTag } from "./ownership.ts";
import { assertHostsOnline, findOfflineResources } from "./offline-hosts.ts";
import { findPendingChanges } from "./pending-changes.ts";
import {
  summarizeCreation,
  EMPTY_PLAN,
  type PlanSummary,
  type ResourceChange,
  summarize,
  withPending,
} from "./plan-summary.ts";
import { ProxmoxClient } from "./proxmox-client.ts";
import { readState, type StateMachine, type StateResource } from "./state-file.ts";
import { findTakeover, isTaken, removeTakeover, writeTakeover } from "./takeover.ts";
import { type TerraformOptions, TerraformSession } from "./terraform-session.ts";

const PLAN_FILE = "castle.tfplan";
/** Milliseconds. Beside the download of the Talos image an apply makes machines and waits until they run. */
const TIMEOUTS = {
  plan: 300_000,
  apply: IMAGE_DOWNLOAD_TIMEOUT_S * 1000 + 1_800_000,
  short: 60_000,
} as const;
/** How long Terraform waits for another one, for example one that outlived a killed castle. */
const LOCK = "-lock-timeout=60s";

export interface PlanOptions {
  /** Addresses of the only resources to plan for; lifecycle restarts machines one at a time with it. */
  readonly targets?: readonly string[];
  readonly signal?: AbortSignal | undefined;
}

/**
 * The castle's machines by Terraform: what would change, make it so, take it away. Every call can be interrupted or
 * killed at any moment and repeated.
 * @throws CastleError infra/*, command/interrupted, command/timed-out
 */
export class Terraform {
  readonly #options: TerraformOptions;
  readonly #session: TerraformSession;
  #planned: PlanSummary | undefined;

  constructor(options: TerraformOptions) {
    this.#options = options;
    this.#session = new TerraformSession(options);
  }

  /** Writes the configuration and fetches the provider; does nothing where that has been done. */
  async init(signal?: AbortSignal): Promise<void> {
    await this.#session.prepare(signal);
  }

  /**
   * Compares the castle with what exists, adopting machines and images of ours that the state lost. The plan is kept
   * for `apply`.
   */
  async plan({ targets = [], signal }: PlanOptions = {}): Promise<PlanSummary> {
    this.#planned = undefined;
    await this.init(signal);
    await this.#withClient((client) => assertHostsOnline(client, this.#options.castle, { signal }));
    await this.#leaveOfflineHosts(signal);
    await this.#undoTakeover(signal);
    await this.#untaint(signal);
    await this.#forgetLostImages(signal);
    const adopted = await this.adopt(signal);
    const args = ["plan", "-json", "-input=false", "-detailed-exitcode", `-out=${PLAN_FILE}`, LOCK];
    const outcome = await this.#session.call([...args, ...targets.map((target) => `-target=${target}`)], {
      timeout: TIMEOUTS.plan,
      accept: [2],
      signal,
    });
    const pending = await this.#withClient((client) =>
      findPendingChanges(this.#options.castle, client, signal),
    );
    if (outcome.exitCode === 0 && adopted.length === 0) {
      return (this.#planned = withPending(EMPTY_PLAN, pending));
    }
    if (adopted.length === 0 && outcome.planned.every(({ action }) => action === "create")) {
      // Saves a start of the provider on the way to a new castle.
      const creation = summarizeCreation(outcome.planned.map(({ resource }) => resource.addr));
      return (this.#planned = withPending(creation, pending));
    }
    const shown = await this.#session.call(["show", "-json", PLAN_FILE], { timeout: TIMEOUTS.short, signal });
    return (this.#planned = withPending(summarize(shown.text), pending));
  }

  /**
   * Carries out the last plan; makes one if there is none.
   * @throws CastleError infra/plan-refused, infra/foreign-machine
   */
  async apply(signal?: AbortSignal): Promise<PlanSummary> {
    const planned = this.#planned ?? (await this.plan({ signal }));
    if (planned.refusal !== undefined) {
      throw new CastleError("infra/plan-refused", {
        message: planned.refusal,
        hint: refusalHint(planned, this.#options.castle),
        details: { replaces: planned.replaces, destroys: planned.destroys },
      });
    }
    if (planned.clean) return planned;
    const touched = [...planned.updates, ...planned.replaces, ...planned.destroys, ...planned.adopts];
    await this.#assertOwned(
      touched.flatMap(({ machine }) => (machine === undefined ? [] : [machine])),
      signal,
    );
    // A plan can be applied once: after a failure it is outdated.
    this.#planned = undefined;
    const { directory } = this.#options;
    await this.#session.call(["apply", "-json", "-input=false", LOCK, PLAN_FILE], {
      timeout: TIMEOUTS.apply,
      signal,
    });
    await rm(join(directory, PLAN_FILE), { force: true });
    await writeImports(directory, []);
    return planned;
  }

  /**
   * Prepares that the next plan takes over what is ours and not in the state: after a lost state, or a kill between
   * creating a machine and saving it.
   * @returns the titles of what was found
   */
  async adopt(signal?: AbortSignal): Promise<readonly string[]> {
    const { directory, report } = this.#options;
    const orphans = await this.#findOrphans(signal);
    await writeImports(directory, orphans);
    for (const { title } of orphans) {
      report({ type: "warning", message: `${title} exists but is not in Terraform's state: taking it over` });
    }
    return orphans.map(({ title }) => title);
  }

  /**
   * Deletes the castle's machines and images, including those that only a tag and a name still identify.
   * @returns the names of the machines that were deleted
   * @throws CastleError infra/foreign-machine before anything is deleted
   */
  async destroy(signal?: AbortSignal): Promise<readonly string[]> {
    this.#planned = undefined;
    const { directory } = this.#options;
    await this.init(signal);
    await this.#leaveOfflineHosts(signal);
    await this.#takeOver(signal);
    const state = await readState(directory);
    const machines = state.flatMap(({ machine }) => (machine === undefined ? [] : [machine]));
    if (state.length === 0) return [];
    await this.#assertOwned(machines, signal);
    await this.#session.call(["apply", "-destroy", "-json", "-input=false", "-auto-approve", LOCK], {
      timeout: TIMEOUTS.apply,
      signal,
    });
    await removeTakeover(directory);
    return machines.map(({ name }) => name);
  }

  /**
   * Deletes single machines of the castle, control planes too: the caller has removed them from etcd before. The rest
   * of the castle and the images stay.
   * @returns the names of the machines that were deleted
   * @throws CastleError infra/foreign-machine before anything is deleted
   */
  async remove(nodes: readonly string[], signal?: AbortSignal): Promise<readonly string[]> {
    this.#planned = undefined;
    await this.init(signal);
    await this.#leaveOfflineHosts(signal);
    await this.#undoTakeover(signal);
    const targets = nodes.map((node) => `-target=${machineAddress(node)}`);
    const known = async () => {
      const state = await readState(this.#options.directory);
      const wanted = state.filter(({ address }) => targets.includes(`-target=${address}`));
      return wanted.flatMap(({ machine }) => (machine === undefined ? [] : [machine]));
    };
    if ((await known()).length < nodes.length) await this.#adoptOnly(nodes, signal);
    const machines = await known();
    if (machines.length === 0) return [];
    await this.#assertOwned(machines, signal);
    const destroy = ["apply", "-destroy", "-json", "-input=false", "-auto-approve", LOCK];
    await this.#session.call([...destroy, ...targets], { timeout: TIMEOUTS.apply, signal });
    return machines.map(({ name }) => name);
  }

  /** What is ours and not in the state; the configuration then calls images by the names that they have. */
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

  /** Takes over those of the machines that the state lost, and touches nothing else. */
  async #adoptOnly(nodes: readonly string[], signal: AbortSignal | undefined): Promise<void> {
    const { directory } = this.#options;
    const orphans = await this.#findOrphans(signal);
    const addresses = new Set(nodes.map((node) => machineAddress(node)));
    if (!orphans.some(({ address }) => addresses.has(address))) return;
    // Their images come along: a machine in the plan brings what it is made from, and that would be made again.
    const lost = orphans.filter(
      ({ address }) => addresses.has(address) || address.startsWith(`${IMAGE_TYPE}.`),
    );
    await writeImports(directory, lost);
    const targets = lost.map(({ address }) => `-target=${address}`);
    const adopt = ["apply", "-json", "-input=false", "-auto-approve", LOCK];
    await this.#session.call([...adopt, ...targets], { timeout: TIMEOUTS.apply, signal });
    await writeImports(directory, []);
  }

  /** Brings what is ours and unknown into the state and changes nothing about it. */
  async #takeOver(signal: AbortSignal | undefined): Promise<void> {
    const { castle, connection, directory } = this.#options;
    await writeImports(directory, []);
    const state = await readState(directory);
    const takeover = await this.#withClient((client) =>
      findTakeover(castle, connection, { client, state, ...(signal === undefined ? {} : { signal }) }),
    );
    for (const { machine, hint } of takeover.unreachable) {
      const message = `VM ${machine.vmid} stays: its host ${machine.host} is offline`;
      this.#options.report({ type: "warning", message, hint });
    }
    if (takeover.addresses.length === 0) return;
    await writeTakeover(directory, takeover);
    const targets = takeover.addresses.map((address) => `-target=${address}`);
    await this.#session.call(["apply", "-json", "-input=false", "-auto-approve", LOCK, ...targets], {
      timeout: TIMEOUTS.apply,
      signal,
    });
  }

  /** What lies on a host that is off can be neither read nor deleted: Terraform forgets it, and its tag finds it again. */
  async #leaveOfflineHosts(signal: AbortSignal | undefined): Promise<void> {
    const hosts = await this.#withClient((client) => client.hosts(signal));
    await this.#forget(findOfflineResources(await readState(this.#options.directory), hosts), signal);
  }

  /** A kill while an image was replaced leaves the old one in the state, and the new one can be adopted only in its place. */
  async #forgetLostImages(signal: AbortSignal | undefined): Promise<void> {
    const { castle, connection, directory } = this.#options;
    const others = listOtherImages(castle, connection, await readState(directory));
    if (others.length === 0) return;
    const volumes = await this.#withClient((client) =>
      Promise.all(others.map(({ host }) => client.images(host, connection.imageDatastore, signal))),
    );
    const lost = others.filter(({ id }, index) => volumes[index]?.includes(id) === false);
    await this.#forget(lost, signal);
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

  /**
   * A creation that was interrupted leaves its mark, and Terraform would throw the machine away and begin again. It is
   * ours and it exists: what it lacks, an update brings.
   */
  async #untaint(signal: AbortSignal | undefined): Promise<void> {
    for (const { address, tainted, machine } of await readState(this.#options.directory)) {
      if (!tainted || machine === undefined) continue;
      await this.#session.call(["untaint", LOCK, address], { timeout: TIMEOUTS.short, signal });
    }
  }

  async #assertOwned(machines: readonly StateMachine[], signal: AbortSignal | undefined): Promise<void> {
    if (machines.length === 0) return;
    const tag = ownershipTag(this.#options.castle.name);
    const found = await this.#withClient((client) =>
      Promise.all(machines.map(({ host, vmid }) => client.machine(host, vmid, signal))),
    );
    const foreign = found.find((machine) => machine !== undefined && !machine.tags.includes(tag));
    if (foreign === undefined) return;
    throw new CastleError("infra/foreign-machine", {
      message: `VM ${foreign.vmid} (${foreign.name}) on ${foreign.host} does not carry the tag ${tag}: castle leaves it alone`,
      hint: `if it belongs to this castle, give it the tag: qm set ${foreign.vmid} --tags ${tag}`,
      details: { vmid: foreign.vmid, name: foreign.name, host: foreign.host, tags: foreign.tags },
    });
  }

  async #withClient<T>(use: (client: ProxmoxClient) => Promise<T>): Promise<T> {
    const client = new ProxmoxClient(this.#options.connection);
    try {
      // With a wrong token the provider retries for a minute; one cheap call says so at once.
      await client.version();
      return await use(client);
    } finally {
      await client.close();
    }
  }
}

/**
 * A node has to be drained, and removed from etcd and Kubernetes, before its machine is deleted: another command's
 * work.
 */
function refusalHint({ replaces, destroys }: PlanSummary, castle: Castle): string {
  if (destroys.length > 0) {
    const planes = controlPlanes(castle).length;
    const workers = castle.nodes.length - planes;
    return `put ${namesOf(destroys).join(", ")} back into castle.yaml, then: castle scale --control-planes ${planes} --workers ${workers}`;
  }
  return `put the old values back into castle.yaml; or, to have it made anew with the new ones: castle replace ${namesOf(replaces)[0] ?? "NODE"}`;
}

function namesOf(changes: readonly ResourceChange[]): readonly string[] {
  return changes.flatMap(({ machine }) => (machine === undefined ? [] : [machine.name]));
}
