import { resolve } from "node:path";
import type { CastleContext, HostContext } from "../../cluster/context/context.ts";
import { ensureTerraform } from "../../cluster/hypervisor/prerequisites.ts";
import { needsTerraform } from "../../cluster/tools/programs.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { loadCastle } from "../../cluster/config/spec-file.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { affectNodes } from "../../cluster/infrastructure/effects.ts";
import { type AdoptionPlan, type AdoptOptions, isAdoptionOf, planAdoption, writeAdoption } from "./adopt.ts";
import { planTakeOver, takeOver } from "./take-over.ts";
import { takeRecoveryList } from "../../cluster/backup/take/recovery-list.ts";
import { runChange } from "../../cluster/change/run-change.ts";
import { listAdopted } from "../../spec/adoption.ts";
import type { Castle } from "../../spec/castle.ts";
import { listVirtual } from "../../spec/metal.ts";
import { exists } from "../../support/exists.ts";
import { readTalosconfig, type TalosconfigOptions } from "./read-talosconfig.ts";

export interface AdoptRequest extends TalosconfigOptions {
  readonly file: string;
  readonly name?: string;
  readonly dryRun: boolean;
  readonly installTools: boolean;
  /** Not called if castle.yaml exists, because it then names the endpoint. */
  readonly readProxmox: () => Promise<AdoptOptions["proxmox"]>;
}

export interface AdoptOutcome {
  readonly castle: Castle;
  readonly done: boolean;
  /** Undefined if an earlier run has written the files. */
  readonly plan: AdoptionPlan | undefined;
  readonly recovery: readonly string[];
}

const TAKE_OVER = { kind: "take-over" } as const;

/** `castle adopt`. @throws CastleError lifecycle/not-adoptable, spec/exists, command/usage, infra/… */
export async function runAdopt(context: HostContext, request: AdoptRequest): Promise<AdoptOutcome> {
  const { file, name, dryRun } = request;
  if (await exists(resolve(context.cwd, file))) return resumeAdoption(context, request);
  const { credentials, endpoints } = await readTalosconfig(context, request);
  const proxmox = await request.readProxmox();
  const plan = await planAdoption(context, { name, credentials, endpoints, proxmox });
  const { obstacles } = plan;
  const refusal = new CastleError("lifecycle/not-adoptable", {
    message: `The cluster cannot be adopted as it is:\n${obstacles.map((one) => `- ${one}`).join("\n")}`,
    hint: "nothing was changed; castle adopt --dry-run shows the files",
    details: { obstacles },
  });
  context.showPlan?.({
    effects: [...affectNodes("tag", listVirtual(plan.castle)), TAKE_OVER],
    refusals: obstacles.length === 0 ? [] : [refusal],
    notes: [],
  });
  if (dryRun) return { castle: plan.castle, done: false, plan, recovery: [] };
  if (obstacles.length > 0) throw refusal;
  if (proxmox !== undefined) await ensureTerraform(context, request.installTools);
  await writeAdoption(context, file, plan);
  return finishAdoption(await loadCastle(context, file), request, plan);
}

/** After `castle leave`, the secret store still has the credentials, so no talosconfig is needed. */
async function resumeAdoption(context: HostContext, request: AdoptRequest): Promise<AdoptOutcome> {
  const castleContext = await loadCastle(context, request.file);
  const wasLeft = (await openSecretStore(castleContext).get("handed-over")) !== undefined;
  const isOwn =
    (wasLeft && request.talosconfig === undefined) ||
    ((wasLeft || listAdopted(castleContext.castle).length > 0) &&
      (await isAdoptionOf(castleContext, (await readTalosconfig(context, request)).credentials)));
  if (!isOwn) {
    throw new CastleError("spec/exists", {
      message: `${request.file} already exists, and was not written by castle adopt for this cluster`,
      hint: "use an empty folder, or -f FOLDER/castle.yaml",
    });
  }
  if (!request.dryRun && needsTerraform(castleContext.castle))
    await ensureTerraform(context, request.installTools);
  return finishAdoption(castleContext, request);
}

async function finishAdoption(
  context: CastleContext,
  { dryRun }: AdoptRequest,
  plan?: AdoptionPlan,
): Promise<AdoptOutcome> {
  const change = { verb: "adopt", effects: [TAKE_OVER], plan: planTakeOver, apply: takeOver };
  const { done } = await runChange(context, { dryRun }, change);
  return { castle: context.castle, done, plan, recovery: done ? await takeRecoveryList(context) : [] };
}
