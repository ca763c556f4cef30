import { CastleError } from "../../errors/castle-error.ts";
import { isFailure } from "../../errors/failure.ts";
import { IMAGE_TYPE, machineAddress } from "../../machines/proxmox/address.ts";
import {
  compareMachine,
  readMachine,
  readOwnMachine,
  startOrRevert,
  updateStoppedMachine,
} from "../../machines/proxmox/machine-changes.ts";
import type { MachineSpec } from "../../machines/proxmox/setting.ts";
import { ownershipTag } from "../../machines/proxmox/ownership.ts";
import { assertNoFaults, preflight } from "../../machines/proxmox/preflight.ts";
import { type Machine, withProxmox } from "../../machines/proxmox/proxmox-client.ts";
import {
  describeChange,
  describePlan,
  type PlanSummary,
  type ResourceChange,
} from "../../machines/proxmox/plan-summary.ts";
import { registerSchematics, waitForImage } from "../../talos/image-factory.ts";
import { listImages, type TalosImage } from "../../machines/proxmox/image.ts";
import { TALOS_FACTORY } from "../../talos/schematic.ts";
import { readState } from "../../machines/proxmox/state-file.ts";
import { Terraform } from "../../machines/proxmox/terraform.ts";
import { hasGuestAgent } from "../../machines/proxmox/virtual-machine.ts";
import { asSubsteps, runStep, type StepResult } from "../../journal/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import type { CastleRun } from "../castle-run.ts";
import type { MachineStartup } from "./machine-startup.ts";
import { ensureDataDisks } from "./data-disks.ts";
import { listStorageNodes } from "../../spec/workload-nodes.ts";
import { cutPower, type ShutdownOptions } from "../../machines/proxmox/machine-power.ts";
import { assertRestartable, restartMachine } from "../../machines/proxmox/machine-restart.ts";

/**
 * @param step the step whose substeps Terraform's resources become
 * @param onApplied receives the address of each resource that was created or changed
 */
export function createTerraform(
  { castle, home, infrastructure, programs, report }: CastleRun,
  step = "machines",
  onApplied?: (address: string) => void,
): Terraform {
  return new Terraform({
    castle,
    connection: infrastructure.proxmox,
    directory: home.terraform,
    program: programs.terraform,
    ...(infrastructure.terraformConfig === undefined ? {} : { cliConfig: infrastructure.terraformConfig }),
    report: asSubsteps(step, report),
    ...(onApplied === undefined ? {} : { onApplied }),
  });
}

/**
 * Creates missing machines, starts stopped ones, and makes the changes that interrupt no running machine. Obstacles are
 * found first. `rollChanges` applies the rest, one node at a time.
 * @param secrets resolves once the cluster's secrets are saved: nothing is created or changed before
 * @param startup records which machines run; undefined: no other step waits for them
 */
export async function ensureMachines(
  run: CastleRun,
  secrets: Promise<unknown>,
  startup?: MachineStartup,
): Promise<StepResult & { plan: PlanSummary }> {
  const { castle, signal } = run;
  // These machines start only after Terraform has ended.
  const late = new Set(listStorageNodes(castle).map(({ name }) => machineAddress(name)));
  const terraform = createTerraform(run, "machines", (address) => {
    if (!late.has(address)) startup?.onApplied(address);
  });
  const checks = checkHypervisor(run);
  // Both are slow and independent. A preflight error explains why Terraform cannot plan.
  const planned = terraform.plan({ signal }).catch(async (error: unknown) => {
    await checks;
    throw error;
  });
  const [plan] = await Promise.all([planned, checks]);
  const missing = new Set(plan.creates.map(({ address }) => address));
  startup?.markRunning(
    castle.nodes.map(({ name }) => name).filter((name) => !missing.has(machineAddress(name))),
  );
  await secrets;
  if (plan.refusal === undefined) {
    await ensureDataDisks(run, asSubsteps("machines", run.report));
    await prepareImage(run, plan);
  }
  await terraform.apply(signal);
  startup?.markRunning();
  const incomplete = plan.updates.some(({ restarts }) => restarts) || (plan.conflicts ?? []).length > 0;
  return { detail: describePlan(plan), incomplete, plan };
}

interface ChangeOptions {
  /** Whether the machine should have the guest agent device; defaults to the spec. */
  readonly guestAgent?: boolean | undefined;
}

/** The pending change that requires the node's machine to be powered off. */
export async function planMachineChange(
  run: CastleRun,
  node: CastleNode,
  options: ChangeOptions = {},
): Promise<ResourceChange | undefined> {
  const spec = specifyMachine(run, node, options);
  const machine = await withProxmox(spec.connection, (client) => readMachine(client, node.vmid, run.signal));
  return machine === undefined ? undefined : compareMachine(spec, machine, "disruptive");
}

/** @throws CastleError infra/machine-locked, infra/preflight */
export function assertMachineRestartable(run: CastleRun, node: CastleNode): Promise<void> {
  const spec = specifyMachine(run, node, {});
  return withProxmox(spec.connection, (client) => assertRestartable(client, spec, run.signal));
}

/**
 * Restarts the node's machine, and makes that change while it is off.
 * @throws CastleError infra/machine-running, infra/foreign-machine, infra/start-failed
 */
export function applyMachineChange(
  run: CastleRun,
  node: CastleNode,
  { askGuest, timeout, ...options }: ChangeOptions & Pick<ShutdownOptions, "askGuest" | "timeout">,
): Promise<void> {
  const { report, signal } = run;
  const spec = specifyMachine(run, node, options);
  // An upgrade restarts machines without `ensureMachines`.
  const prepare = () => ensureDataDisks(run, report);
  const warn = (message: string) => report({ type: "warning", message });
  return withProxmox(spec.connection, (client) =>
    restartMachine(client, spec, { askGuest, timeout, prepare, warn, signal }),
  );
}

/**
 * Attaches or grows the data disk of a node that has no configuration yet, because the volumes are needed before
 * `rollChanges` reaches such a node. Nothing runs on it, so its power is cut.
 * @param machines resolves once `ensureMachines` has ended
 */
export async function updateEmptyMachine(
  run: CastleRun,
  node: CastleNode,
  machines: Promise<unknown>,
): Promise<void> {
  if (node.storage === undefined) return;
  const change = await planMachineChange(run, node);
  if (change?.machine === undefined || !change.attributes.includes("disk")) return;
  await machines;
  const { castle, infrastructure, report, signal } = run;
  const { machine, title, address } = change;
  const spec = { castle, node, connection: infrastructure.proxmox };
  await runStep(report, { id: `restart-${address}`, title: `${title}: ${describeChange(change)}` }, () =>
    withProxmox(spec.connection, async (client) => {
      const before = await readOwnMachine(client, spec, signal);
      await cutPower(client, machine, signal);
      await updateStoppedMachine(client, spec, signal);
      await startOrRevert(client, before, signal);
      return undefined;
    }),
  );
}

function specifyMachine(
  { castle, infrastructure }: CastleRun,
  node: CastleNode,
  { guestAgent = hasGuestAgent(node) }: ChangeOptions,
): MachineSpec {
  return { castle, node, connection: infrastructure.proxmox, guestAgent };
}

/**
 * Downloads the Talos image for new machines to the hosts. Existing machines are not changed and do not need it, so a
 * failure is only a warning.
 */
export async function updateImage(run: CastleRun): Promise<void> {
  const { castle, report, signal } = run;
  try {
    await runStep(report, { id: "machines", title: "Talos image for new machines" }, async () => {
      // The state may have images of schematics that no node has anymore.
      const addresses = [...listImages(castle), ...(await readState(run.home.terraform))].map(
        ({ address }) => address,
      );
      const targets = [...new Set(addresses)].filter((address) => address.startsWith(`${IMAGE_TYPE}.`));
      const terraform = createTerraform(run);
      await prepareImage(run, await terraform.plan({ targets, signal }));
      await terraform.apply(signal);
      return { detail: castle.talos.version };
    });
  } catch (error) {
    if (!isFailure(error) || signal.aborted) throw error;
    const message = `The hosts could not download the Talos ${castle.talos.version} image: ${error.message}`;
    report({ type: "warning", message, hint: "run castle up to retry" });
  }
}

async function prepareImage(run: CastleRun, plan: PlanSummary): Promise<void> {
  const made = new Set([...plan.creates, ...plan.replaces].map(({ address }) => address));
  const images = listImages(run.castle).filter(({ address }) => made.has(address));
  await waitForImages({ ...run, report: asSubsteps("machines", run.report) }, images);
}

/**
 * Waits for the image factory if hosts have to download an image: their download fails while the image is still being
 * built.
 * @throws CastleError infra/image-factory
 */
export async function waitForImages(
  { castle, infrastructure, report, signal }: CastleRun,
  images: readonly TalosImage[],
): Promise<void> {
  const urls = new Set(images.map(({ url }) => url));
  if (infrastructure.kind === "lab") return infrastructure.provideImages?.();
  if (urls.size === 0) return;
  const id = "infra-image-factory";
  const onProgress = (message: string) => report({ type: "progress", id, message });
  const step = { id, title: `Talos image: built by ${new URL(TALOS_FACTORY).host}` };
  await runStep(report, step, async () => {
    await registerSchematics(castle, { signal });
    let built = true;
    for (const url of urls) built &&= await waitForImage(url, { signal, onProgress });
    return {
      detail: built ? "available" : "unreachable from this machine; the hosts will request it",
      incomplete: !built,
    };
  });
}

async function checkHypervisor(run: CastleRun): Promise<void> {
  const { castle, infrastructure, report, signal } = run;
  const onWait = (message: string) => report({ type: "progress", id: "machines", message });
  await withProxmox(infrastructure.proxmox, async (client) => {
    assertNoFaults(await preflight(castle, infrastructure.proxmox, { client, signal, onWait }));
    // Not earlier: the preflight waits for machines that Proxmox is still creating for an earlier run.
    await assertAddressesFree(run, await client.machines(signal));
  });
}

/**
 * Checks that no host responds at the addresses of missing machines, or at the VIP of a cluster without control planes.
 */
async function assertAddressesFree(
  { castle, infrastructure }: CastleRun,
  machines: readonly Machine[],
): Promise<void> {
  const tag = ownershipTag(castle.name);
  const exists = (vmid: number) =>
    machines.some((machine) => machine.vmid === vmid && machine.tags.includes(tag));
  const missing = castle.nodes.filter(({ vmid }) => !exists(vmid));
  const anyControlPlane = castle.nodes.some(({ role, vmid }) => role === "controlplane" && exists(vmid));
  const wanted = [
    ...missing.map(({ name, address }) => ({ who: name, address })),
    ...(anyControlPlane || castle.network.vip === undefined
      ? []
      : [{ who: "the VIP", address: castle.network.vip }]),
  ];
  const answers = await Promise.all(
    wanted.map(async ({ who, address }) => ({
      who,
      address,
      occupant: await infrastructure.occupant(address),
    })),
  );
  const taken = answers.filter(({ occupant }) => occupant !== undefined);
  if (taken.length === 0) return;
  throw new CastleError("lifecycle/address-taken", {
    message: taken
      .map(({ who, address, occupant }) => `${address}, intended for ${who}, is in use by ${occupant}`)
      .join("; "),
    hint: "choose other addresses in castle.yaml, or disconnect the other machine",
    details: { taken },
  });
}
