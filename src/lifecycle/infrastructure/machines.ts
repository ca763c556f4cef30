import { CastleError } from "../../errors/castle-error.ts";
import { isFailure } from "../../errors/failure.ts";
import { IMAGE_TYPE, imageAddress, machineAddress } from "../../infra/address.ts";
import { ownershipTag } from "../../infra/ownership.ts";
import { assertNoFaults, preflight } from "../../infra/preflight.ts";
import { type Machine, ProxmoxClient } from "../../infra/proxmox-client.ts";
import { describePlan, type PlanSummary } from "../../infra/plan-summary.ts";
import { registerSchematic, waitForImage } from "../../infra/image-factory.ts";
import { talosImage } from "../../infra/image.ts";
import { TALOS_FACTORY } from "../../infra/schematic.ts";
import { Terraform } from "../../infra/terraform.ts";
import { asSubsteps, runStep } from "../../journal/step.ts";
import type { CastleRun } from "../castle-run.ts";
import type { MachineStartup } from "./machine-startup.ts";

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
 * Creates and changes the machines with Terraform. Obstacles are found before anything is created. If a change needs a
 * restart, only missing machines are created here, and `rollChanges` applies the rest, one node at a time.
 * @param secrets resolves once the castle's secrets are saved: no machine is created before
 * @param startup records which machines run; undefined: no other step waits for them
 */
export async function ensureMachines(
  run: CastleRun,
  secrets: Promise<unknown>,
  startup?: MachineStartup,
): Promise<{ detail: string; plan: PlanSummary }> {
  const { castle, signal } = run;
  const terraform = createTerraform(run, "machines", (address) => startup?.onApplied(address));
  const checks = checkHypervisor(run);
  // Both are slow and independent. What the hypervisor lacks explains why Terraform cannot plan.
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
  if (plan.refusal === undefined) await prepareImage(run, plan);
  const restarts = plan.updates.filter((change) => change.restarts);
  // `apply` throws the refusal, before any part of the plan is rolled out.
  if (restarts.length === 0 || plan.refusal !== undefined) await terraform.apply(signal);
  else if (plan.creates.length > 0) {
    await terraform.plan({ targets: plan.creates.map(({ address }) => address), signal });
    await terraform.apply(signal);
  }
  startup?.markRunning();
  return { detail: describePlan(plan), plan };
}

/**
 * Gives the hosts the Talos image of the castle's version, from which new machines are made. No machine is touched, and
 * those that run do not need it: a failure is a warning.
 */
export async function updateImage(run: CastleRun): Promise<void> {
  const { castle, report, signal } = run;
  const targets = [...new Set(castle.nodes.map(({ host }) => imageAddress(host)))];
  try {
    await runStep(report, { id: "machines", title: "Talos image for new machines" }, async () => {
      const terraform = createTerraform(run);
      await prepareImage(run, await terraform.plan({ targets, signal }));
      await terraform.apply(signal);
      return { detail: castle.talos.version };
    });
  } catch (error) {
    if (!isFailure(error) || signal.aborted) throw error;
    const message = `The hosts did not get the image of Talos ${castle.talos.version}: ${error.message}`;
    report({ type: "warning", message, hint: "castle up tries it again" });
  }
}

/**
 * Waits for the image factory if hosts have to download an image: their download fails while the image is still being
 * built.
 */
async function prepareImage(
  { castle, infrastructure, report, signal }: CastleRun,
  plan: PlanSummary,
): Promise<void> {
  const made = [...plan.creates, ...plan.replaces];
  if (infrastructure.kind === "lab" || !made.some(({ address }) => address.startsWith(`${IMAGE_TYPE}.`)))
    return;
  const { extensions } = castle.talos;
  const id = "infra-image-factory";
  const step = { id, title: `Talos image: built by ${new URL(TALOS_FACTORY).host}` };
  await runStep(asSubsteps("machines", report), step, async () => {
    await registerSchematic(extensions, { signal });
    const built = await waitForImage(talosImage(castle).url, {
      signal,
      onProgress: (message) => report({ type: "progress", id, message }),
    });
    return { detail: built ? "it is there" : "not reached from here: the hosts request it themselves" };
  });
}

async function checkHypervisor(run: CastleRun): Promise<void> {
  const { castle, infrastructure, report, signal } = run;
  const onWait = (message: string) => report({ type: "progress", id: "machines", message });
  const client = new ProxmoxClient(infrastructure.proxmox);
  try {
    assertNoFaults(await preflight(castle, infrastructure.proxmox, { client, signal, onWait }));
    // Not earlier: the preflight waits for machines that Proxmox is still creating for an earlier run.
    await assertAddressesFree(run, await client.machines(signal));
  } finally {
    await client.close();
  }
}

/**
 * Checks that no host answers at the addresses of missing machines, or at the VIP of a castle without control planes.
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
    ...(anyControlPlane ? [] : [{ who: "the VIP", address: castle.network.vip }]),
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
      .map(({ who, address, occupant }) => `${address}, meant for ${who}, is taken by ${occupant}`)
      .join("; "),
    hint: "give the castle other addresses in castle.yaml, or take the other machine off the network",
    details: { taken },
  });
}
