import { isFailure } from "../../../support/errors/failure.ts";
import { asSubsteps, runStep } from "../../../support/journal/step.ts";
import { withNewMachines, withReplaced } from "../../../spec/adoption.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import { registerSchematics, waitForImage } from "../../talos/image-factory.ts";
import { TALOS_FACTORY } from "../../talos/schematic.ts";
import { IMAGE_TYPE, machineAddress } from "../address.ts";
import type { MachineProblem, PlanSummary, PreflightFault } from "../plan.ts";
import type { ApplyHooks, MachinePlan, MachineRun, Machine } from "../provider.ts";
import { listReplaced } from "./handover.ts";
import { findMissingImages, listImages, type TalosImage } from "./image.ts";
import { differsInOptions } from "./inheritance/compare.ts";
import { findFailingJobs } from "./inheritance/failing-jobs.ts";
import { joinMachines, listPending, protectNewMachines } from "./inheritance/join.ts";
import { readJoinAccess, staysInBackups } from "./inheritance/refusals.ts";
import {
  forgetMachines,
  type InheritanceQuery,
  recordMachines,
  resolveInheritance,
} from "./inheritance/records.ts";
import { removeJobs } from "./inheritance/replication.ts";
import { freeCloudInitDrives } from "./leftover-volumes.ts";
import { assertHostsOnline } from "./offline-hosts.ts";
import { sortTaggedMachines } from "./ownership.ts";
import { assertNoFaults, preflight } from "./preflight.ts";
import type { ProxmoxQuery } from "./proxmox-client.ts";
import { needsDeferredTags, tagNewMachines } from "./resource-pool.ts";
import { readState } from "./state-file.ts";
import { ensureDataDisks, planDataDisks } from "./storage/data-disks.ts";
import type { TerraformOptions } from "./terraform-session.ts";
import { Terraform } from "./terraform.ts";
import { removeTrialMachines, tryCreation } from "./trial-machine.ts";
import { startsLater } from "./virtual-machine.ts";
import { listHolders, omitHeldDisks } from "./adopted-disks/inventory.ts";

export type ProxmoxRun = MachineRun & Omit<ProxmoxQuery, "signal">;

/** @param step the step whose substeps Terraform's resources become */
function createTerraform(
  { castle, connection, home, programs, report }: ProxmoxRun,
  step = "machines",
  more: Pick<TerraformOptions, "onApplied" | "beforeStart" | "unpurged"> = {},
): Terraform {
  return new Terraform({
    castle,
    connection,
    directory: home.terraform,
    program: programs.terraform,
    ...(programs.terraformConfig === undefined ? {} : { cliConfig: programs.terraformConfig }),
    report: asSubsteps(step, report),
    ...more,
  });
}

export async function planMachines(run: ProxmoxRun): Promise<MachinePlan> {
  const { connection, client, signal } = run;
  // If only this check fails, the plan itself is still useful.
  const checked = resolveInheritance(run)
    .catch(() => run)
    .then(({ castle }) => preflight(castle, connection, { client, signal }))
    .catch(() => []);
  // A preflight error explains why Terraform cannot plan.
  const planned = createTerraform(run, "plan")
    .plan({ signal })
    .then((plan) => planDataDisks(run, plan))
    .catch(async (error: unknown) => {
      assertNoFaults(await checked);
      throw error;
    });
  const [machines, faults] = await Promise.all([planned, checked]);
  const problems = await findJobProblems(run).catch(explainUnread);
  const notes = problems.map(({ message, hint }) => `${message}\n    → ${hint}`);
  return { machines: { ...machines, notes: [...(machines.notes ?? []), ...notes] }, faults };
}

/** @see MachineManager.findProblems */
export async function findJobProblems(query: InheritanceQuery): Promise<readonly MachineProblem[]> {
  return (await Promise.all([listPending(query), findFailingJobs(query)])).flat();
}

/** The machines do not depend on the jobs, so a command goes on. */
function explainUnread(error: unknown): readonly PreflightFault[] {
  if (!isFailure(error)) throw error;
  const message = `It is unknown whether the machines' jobs in Proxmox work: ${error.message}`;
  return [{ message, hint: "castle health checks them again" }];
}

export async function applyMachines(
  asked: ProxmoxRun,
  { check, after, onRunning }: ApplyHooks,
): Promise<PlanSummary> {
  const defersTags = await needsDeferredTags(asked);
  const run = await resolveInheritance({ ...asked, connection: { ...asked.connection, defersTags } });
  const { castle, connection, client, report, signal } = run;
  const { nodes } = omitHeldDisks(castle, await listHolders(run));
  const terraform = createTerraform(run, "machines", {
    beforeStart: () => protectNewMachines(run, report),
    onApplied: (address) => {
      const node = nodes.find(({ name }) => machineAddress(name) === address);
      if (node !== undefined && !startsLater(node, connection)) onRunning([node.name]);
    },
  });
  const onWait = (message: string) => report({ type: "progress", id: "machines", message });
  await tagNewMachines(run);
  // The preflight comes first, because it waits for machines that Proxmox is still creating for an earlier run.
  const checks = preflight(castle, connection, { client, signal, onWait })
    // The command may have deleted a machine by now.
    .then((faults) => assertNoFaults(faults, "No machine has been created"))
    .then(check);
  // Both are slow and independent. A preflight error explains why Terraform cannot plan.
  const planned = terraform.plan({ signal }).catch(async (error: unknown) => {
    await checks;
    throw error;
  });
  const [plan] = await Promise.all([planned, checks]);
  const missing = new Set(plan.creates.map(({ address }) => address));
  const names = castle.nodes.map(({ name }) => name);
  onRunning(names.filter((name) => !missing.has(machineAddress(name))));
  await after;
  if (plan.refusal === undefined) {
    await removeTrialMachines(run);
    await freeCloudInitDrives(run);
    await ensureDataDisks(run, asSubsteps("machines", report));
    await prepareImage(run, plan);
  }
  await terraform.apply(signal);
  onRunning(names);
  await joinMachines(run, report);
  for (const { message, hint } of await findFailingJobs(run).catch(explainUnread))
    report({ type: "warning", message, hint });
  return plan;
}

/** @throws CastleError infra/host-offline, infra/preflight, infra/image-factory */
export async function assertReady(run: ProxmoxRun, leaving: readonly CastleNode[]): Promise<void> {
  const { connection, client, signal } = run;
  await assertHostsOnline(client, run.castle, { leaving, signal });
  const { castle } = await resolveSuccessors(run, leaving);
  assertNoFaults(await preflight(castle, connection, { client, signal, leaving }));
  await waitForImages(
    { ...run, castle },
    await findMissingImages(client, listImages(castle), connection.imageDatastore, signal),
  );
}

/** The run with the cluster as it is once these nodes have new machines. */
async function resolveSuccessors(run: ProxmoxRun, leaving: readonly CastleNode[]): Promise<ProxmoxRun> {
  const names = leaving.map(({ name }) => name);
  const castle = withNewMachines(withReplaced(run.castle, await listReplaced(run)), names);
  return resolveInheritance({ ...run, castle }, leaving);
}

/** @see MachineManager.tryCreation */
export async function trySuccessors(run: ProxmoxRun, leaving: readonly CastleNode[]): Promise<void> {
  // `down` works without the key of the store.
  const { store: _, ...keyless } = run;
  const query = await resolveSuccessors(keyless, leaving);
  const created = query.castle.nodes.filter(({ name }) => leaving.some((node) => node.name === name));
  await tryCreation(query, { created, leaving }, run.report);
}

/** @see MachineManager.listOwn */
export async function listOwnMachines(
  { castle, client, signal }: ProxmoxQuery,
  home: Pick<MachineRun["home"], "terraform">,
): Promise<readonly Machine[]> {
  const [state, machines] = await Promise.all([readState(home.terraform), client.machines(signal)]);
  return (await sortTaggedMachines(castle, machines, { client, state, signal })).own;
}

/** @see MachineManager.remove */
export async function removeMachines(
  run: ProxmoxRun,
  step: string,
  names?: readonly string[],
  isFinal = false,
): Promise<readonly string[]> {
  const { castle, connection, report, signal } = run;
  const leaving = castle.nodes.filter(({ name }) => names?.includes(name) ?? true);
  const recorded = await recordMachines(run, isFinal ? [] : leaving, report, (old) =>
    differsInOptions(run, old),
  );
  await removeJobs(run, names ? leaving : await listOwnMachines(run, run.home), report);
  const access = recorded.length === 0 ? undefined : await readJoinAccess(run, connection.pool);
  const unpurged = recorded
    .filter((old) => access && staysInBackups(access, old))
    .map(({ node }) => node.vmid);
  const terraform = createTerraform(run, step, { unpurged });
  await removeTrialMachines(run);
  if (names === undefined) return terraform.destroy(signal);
  if (isFinal) await forgetMachines(run, names, report);
  return terraform.remove(names, signal);
}

export async function downloadImages(run: ProxmoxRun): Promise<void> {
  const { castle, home, signal } = run;
  // The state may have images of schematics that no node has anymore.
  const addresses = [...listImages(castle), ...(await readState(home.terraform))].map(
    ({ address }) => address,
  );
  const targets = [...new Set(addresses)].filter((address) => address.startsWith(`${IMAGE_TYPE}.`));
  if (targets.length === 0) return;
  const terraform = createTerraform(run);
  await prepareImage(run, await terraform.plan({ targets, signal }));
  await terraform.apply(signal);
}

async function prepareImage(run: MachineRun, plan: PlanSummary): Promise<void> {
  const made = new Set([...plan.creates, ...plan.replaces].map(({ address }) => address));
  const images = listImages(run.castle).filter(({ address }) => made.has(address));
  await waitForImages({ ...run, report: asSubsteps("machines", run.report) }, images);
}

/**
 * Waits for the image factory if hosts have to download an image: their download fails while the image is still being
 * built.
 * @throws CastleError infra/image-factory
 */
async function waitForImages(
  { castle, provideImages, report, signal }: MachineRun,
  images: readonly TalosImage[],
): Promise<void> {
  const urls = new Set(images.map(({ url }) => url));
  if (provideImages !== undefined) return provideImages();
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
