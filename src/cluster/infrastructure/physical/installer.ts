import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../../support/errors/failure.ts";
import { runStep } from "../../../support/journal/step.ts";
import { EMPTY_PLAN, type PreflightFault } from "../../../clients/machines/plan.ts";
import type { MachinePlan } from "../../../clients/machines/provider.ts";
import type { Castle, CastleNode } from "../../../spec/castle.ts";
import { getArchitecture, listPhysical } from "../../../spec/metal.ts";
import { poll } from "../../../support/poll.ts";
import type { Secret } from "../../../support/secret.ts";
import { describeBlockDevice } from "../../../clients/talos/block-devices.ts";
import { splitDocuments } from "../../../clients/talos/config-text.ts";
import { registerSchematics } from "../../../clients/talos/image-factory.ts";
import { systemDisks } from "../../../clients/talos/kinds.ts";
import { queryOwnership } from "../../../clients/talos/node-ownership.ts";
import { pinHardware } from "../../../clients/talos/physical-config.ts";
import { listOpenSelectors } from "../../../clients/talos/pin-cards.ts";
import { locateBootImage } from "../../../clients/talos/schematic.ts";
import { runsServices } from "../../../clients/talos/stage.ts";
import { requireAgreement } from "../agreement.ts";
import { NodeClients, prepareOwnershipQuery } from "../node-clients.ts";
import type { PhysicalRun } from "./physical-run.ts";
import { type Installation, planInstallation, probeMachine, surveyMachine } from "./survey.ts";
import { listResources } from "../../../clients/talos/resources.ts";

/** Installs Talos on physical machines, and asks the user only once for each disk. */
export class PhysicalInstaller {
  readonly #run: PhysicalRun;
  readonly #agreed = new Set<string>();
  #asking: Promise<unknown> = Promise.resolve();

  constructor(run: PhysicalRun) {
    this.#run = run;
  }

  /**
   * Examines the machines that are in maintenance mode already, so that a refusal comes before any change.
   * @throws CastleError infra/install-refused, lifecycle/needs-yes
   */
  async confirmAll(): Promise<void> {
    const run = this.#run;
    const found = listPhysical(run.castle).map(async (node) => {
      const state = await probeMachine(run, node);
      if (state === "silent") run.report({ type: "warning", ...(await explainUnreachable(run, node)) });
      if (state !== "new") return [];
      const survey = await surveyMachine(run, node);
      const warning = findOtherArchitecture(node, survey.architecture);
      if (warning !== undefined) run.report({ type: "warning", message: warning });
      return [planInstallation(node, survey)];
    });
    await this.#confirm((await Promise.all(found)).flat());
  }

  /**
   * Examines a machine right before it gets its configuration, because it may have booted since.
   * @throws CastleError infra/install-refused, lifecycle/needs-yes, infra/image-factory
   */
  async prepare(node: CastleNode, rendered: Secret): Promise<Installation & { readonly config: Secret }> {
    const installation = planInstallation(node, await surveyMachine(this.#run, node));
    const config = pinHardware(rendered, node, installation);
    if (listOpenSelectors(splitDocuments(config.reveal()), node).length > 0) {
      this.#run.report({
        type: "warning",
        message: `${node.name} gets its address, but castle cannot tell which cards its other links use`,
        hint: `select them in the patches of adopted.nodes.${node.name}, then run castle up`,
      });
    }
    await this.#confirm([installation]);
    if (installation.runsInstaller) await registerImage(this.#run, node);
    return { ...installation, config };
  }

  /** One question at a time, because they share the terminal. */
  #confirm(installations: readonly Installation[]): Promise<unknown> {
    const ask = async () => {
      const open = installations.flatMap(({ question }) =>
        question === undefined || this.#agreed.has(question) ? [] : [question],
      );
      if (open.length === 0) return;
      const harmless = "no disk was changed, and castle plan lists them all";
      await requireAgreement({ confirm: this.#run.confirmErase }, open.join("; and "), harmless);
      for (const question of open) this.#agreed.add(question);
    };
    this.#asking = this.#asking.then(ask);
    return this.#asking;
  }

  /**
   * Waits until the machine has restarted from its disk. Its API responds during the installation too.
   * @throws CastleError infra/install-failed
   */
  async waitUntilInstalled(clients: NodeClients, node: CastleNode): Promise<void> {
    const { report, signal } = this.#run;
    // It pulls the installer, writes its disk, and boots.
    const timeout = 2 * this.#run.timeout;
    const { name } = node;
    const query = await prepareOwnershipQuery(clients, node, signal);
    const step = { id: `install-${name}`, title: `${name}: Talos installed` };
    const fail = (reason: string) =>
      new CastleError("infra/install-failed", {
        message: `${name} (${node.address}) did not finish installing Talos: ${reason}`,
        hint: "its console shows why: it must reach the Image Factory, and then boot from its disk instead of the ISO; castle up continues from here",
        details: { node: name },
      });
    let [last, hasStarted] = ["it did not start", false];
    const check = async () => {
      const found = await queryOwnership(query);
      if (found.kind === "new" && hasStarted) throw fail("it is in maintenance mode again");
      if (found.kind === "silent") last = found.reason;
      if (found.kind !== "ours") return undefined;
      hasStarted ||= found.stage === "installing";
      last = `its stage is ${found.stage}`;
      report({ type: "progress", id: step.id, message: found.stage });
      if (!runsServices(found.stage)) return undefined;
      const disks = await listResources(await clients.trusted(node), systemDisks, { signal }).catch(
        ignoreFailure,
      );
      return disks?.[0]?.spec.diskID;
    };
    await runStep(report, step, async () => {
      const onTimeout = () => fail(`after ${timeout / 1000} s, ${last}`);
      return { detail: `on /dev/${await poll(check, { interval: 1_000, timeout, signal, onTimeout })}` };
    });
  }
}

/** What `up` would do to the physical machines, with the disks of those that are in maintenance mode. */
export async function planPhysical(run: PhysicalRun): Promise<MachinePlan> {
  const faults: PreflightFault[] = [];
  const describe = async (node: CastleNode): Promise<readonly string[]> => {
    const state = await probeMachine(run, node);
    if (state === "stranger") {
      if ((await run.store.get("talos-secrets")) === undefined) faults.push(explainForeign(node));
      return [];
    }
    if (state === "silent") return [Object.values(await explainUnreachable(run, node)).join("; ")];
    const survey = await surveyMachine(run, node);
    try {
      const { question = `use the Talos that is installed on ${node.name}` } = planInstallation(node, survey);
      const disks = survey.disks.map((disk) => `${node.name} has ${describeBlockDevice(disk, survey.disks)}`);
      const warning = findOtherArchitecture(node, survey.architecture);
      return [...disks, `castle up would ${question}`, ...(warning === undefined ? [] : [warning])];
    } catch (error) {
      if (!isFailure(error)) throw error;
      faults.push({ message: error.message, hint: error.hint ?? "" });
      return [];
    }
  };
  const notes = (await Promise.all(listPhysical(run.castle).map(describe))).flat();
  return { machines: { ...EMPTY_PLAN, notes, clean: faults.length === 0 }, faults };
}

export function explainForeign({ name, address }: CastleNode): PreflightFault {
  return {
    message: `${name} (${address}) has a configuration, but not with the secrets of this cluster`,
    hint: "check that no other machine has this address, and run castle secrets recover if the store's file was lost; castle adopt takes over a running cluster; to discard its data, select the reset entry in its boot menu",
  };
}

export function adviseBoot(castle: Castle, node: CastleNode): string {
  return `switch ${node.name} on; if it has no Talos yet, boot it from ${locateBootImage(castle, node)} and give it the address ${node.address}`;
}

async function explainUnreachable(run: PhysicalRun, node: CastleNode): Promise<PreflightFault> {
  // The URL works only for a schematic that the factory knows.
  await registerImage(run, node).catch(ignoreFailure);
  return {
    message: `the physical machine ${node.name} (${node.address}) does not respond`,
    hint: adviseBoot(run.castle, node),
  };
}

async function registerImage(
  { castle, infrastructure, signal }: PhysicalRun,
  node: CastleNode,
): Promise<void> {
  const { schematic, installer } = node.adopted ?? {};
  if (infrastructure.lab === undefined && (schematic ?? installer) === undefined)
    await registerSchematics({ ...castle, nodes: [node] }, { signal });
}

/** The installer has both architectures, but castle's own images have one. */
function findOtherArchitecture(node: CastleNode, architecture: string): string | undefined {
  if (architecture === getArchitecture(node)) return undefined;
  return `${node.name} is an ${architecture} machine: set its metal.architecture to ${architecture}`;
}
