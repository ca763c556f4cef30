import { hasKvm } from "../../lab/machine/qemu/host.ts";
import type { CastleRun } from "../../lifecycle/castle-run.ts";
import { castleHome, type CastleHome, withScratchHome } from "../../lifecycle/home.ts";
import type { Infrastructure } from "../../lifecycle/infrastructure.ts";
import { assertNotHandedOver, resolveReplaced } from "../../lifecycle/infrastructure/adopted-machines.ts";
import { createLabInfrastructure } from "../../lifecycle/infrastructure/lab.ts";
import { assertMachinesListed } from "../../lifecycle/infrastructure/ledger/unlisted-machines.ts";
import { assertNoMaintenance, findMaintenance } from "../../lifecycle/infrastructure/maintenance.ts";
import { createRackInfrastructure } from "../../lifecycle/infrastructure/rack.ts";
import { withCastleLock } from "../../lifecycle/lock/castle-lock.ts";
import { withLocalLock } from "../../lifecycle/lock/local-lock.ts";
import { saveOwnKeys } from "../../lifecycle/platform/sops-secret.ts";
import { prefetchTerraform, readProxmoxToken } from "../../machines/providers.ts";
import type { TerraformProgram } from "../../machines/terraform-program.ts";
import { CILIUM_CHART_PART } from "../../platform/cilium.ts";
import { readGivenKeys } from "../../secrets/own-keys.ts";
import { listLabVms } from "../../spec/driver.ts";
import { getLab } from "../../spec/lab.ts";
import { abortAfter } from "../../support/abort-after.ts";
import { interruptible } from "../../support/interruptible.ts";
import { addScheduleUpdate } from "./backup-schedule.ts";
import type { CastleContext } from "../../context/context.ts";
import { findInfrastructure, requireInfrastructure } from "../../context/infrastructure.ts";
import { openLab } from "../../context/lab.ts";
import { listBackedUpVolumes, warnOfLostDisks } from "./lost-disks.ts";
import { openCastleParts, provideManifests, provideProgram, provideVmImages } from "../../context/parts.ts";
import {
  createImageSources,
  loadPlatformInputs,
  resolveCastleImages,
  resolveLabPlatformParts,
} from "../../context/platform-inputs.ts";
import {
  findHelm,
  findTalosctl,
  findTerraform,
  needsTerraform,
  writeTerraformConfig,
} from "../../context/programs.ts";
import { recordRun } from "./record-run.ts";
import { openSecretStore } from "../../context/secret-store.ts";
import { assertConfigsValid } from "../../context/validate-configs.ts";
import { assertNoCaRotation } from "../../lifecycle/infrastructure/ca-rotation.ts";

interface ChangeOptions {
  readonly verb: string;
  /** Replace manual changes in the GitOps repository; undefined if the operation does not touch the platform. */
  readonly overwrite?: boolean;
  /** Milliseconds that a single wait may take, such as a node's boot. */
  readonly timeout?: number | undefined;
  readonly confirm?: CastleRun["confirm"];
  /** No host may be in maintenance; by default, this depends on the verb. */
  readonly needsAllNodes?: boolean | undefined;
}

/** Milliseconds: the firmware and the disks of a rack are slow. */
const DEFAULT_TIMEOUT_MS = 300_000;
/** For a lab whose virtual machines run without KVM. */
const EMULATION_FACTOR = 4;

/** These commands need each machine under its own name. Replace, scale and shift check that while they plan. */
const NAME_DEPENDENT: ReadonlySet<string> = new Set(["up", "rebuild", "restore", "upgrade", "ghosts"]);

/** These wait for the end of a CA's rotation. Those that recover a node work in each of its phases. */
const CA_DEPENDENT: ReadonlySet<string> = new Set(["up", "upgrade", "leave", "shift", "scale"]);

/** These commands start, wait for, or remove nodes that are off. */
const NODE_CHANGES: ReadonlySet<string> = new Set([
  ...NAME_DEPENDENT,
  "replace",
  "scale",
  "shift",
  "reset",
  "leave",
]);

/**
 * Runs an operation that changes a cluster. It holds the cluster's locks, on this machine and among all operators, and
 * records every event in a journal. Every command that changes a cluster uses this function.
 */
export async function changeCastle<T>(
  context: CastleContext,
  { verb, overwrite, timeout, confirm, needsAllNodes = NODE_CHANGES.has(verb) }: ChangeOptions,
  operation: (run: CastleRun) => Promise<T>,
): Promise<T> {
  const { castle, folder, env } = context;
  const isRaising = overwrite !== undefined;
  const keys = isRaising && castle.gitops !== undefined ? await readGivenKeys(context) : [];
  if (isRaising) await assertConfigsValid(context);
  const home = await castleHome(folder, castle.name);
  return withLocalLock(home.lock, verb, () =>
    recordRun(context, context, verb, async (recorded) => {
      const operate = await addScheduleUpdate(recorded, verb, operation);
      const platform = await loadPlatform(recorded, overwrite);
      const opened = await openRun(recorded, home, { isRaising });
      if (verb !== "adopt" && verb !== "leave") await assertNotHandedOver(opened);
      const isEmulated = listLabVms(castle).length > 0 && !(await hasKvm());
      const fallback = DEFAULT_TIMEOUT_MS * (isEmulated ? EMULATION_FACTOR : 1);
      // A restore has its own plan for the volumes, and a throwaway cluster has none.
      const backedUp =
        verb === "up" || verb === "rebuild" ? () => listBackedUpVolumes(recorded, opened.store) : undefined;
      const run = {
        ...opened,
        platform,
        confirm,
        listBackedUpVolumes: backedUp,
        timeout: timeout ?? fallback,
      };
      return withCastleLock({ run, verb, environment: env }, async (held) => {
        if (CA_DEPENDENT.has(verb)) await assertNoCaRotation(held);
        const [locked, maintenance] = await Promise.all([
          resolveReplaced(held),
          needsAllNodes ? findMaintenance(held) : new Map<string, string>(),
        ]);
        assertNoMaintenance(maintenance, verb === "ghosts" ? "ghosts --cure" : verb);
        if (NAME_DEPENDENT.has(verb)) await assertMachinesListed(locked, { allowsDeleted: !isRaising });
        await saveOwnKeys(locked, keys);
        if (verb === "up" || verb === "rebuild") await warnOfLostDisks(recorded, locked);
        return operate(locked);
      });
    }),
  );
}

/**
 * Like `changeCastle`, for an operation that cannot wait. If the locks or what they need are not available in time, it
 * runs without them, and losing them does not end it.
 * @param limits milliseconds from now: for the locks, and for everything including their release
 */
export async function changeCastleUrgently<T>(
  context: CastleContext,
  verb: string,
  limits: { readonly lock: number; readonly total: number },
  operation: (run: CastleRun) => Promise<T>,
): Promise<T> {
  const { castle, folder, report, signal } = context;
  const late = new AbortController();
  const timer = setTimeout(() => late.abort(), limits.lock);
  const locking = abortAfter(AbortSignal.any([signal, late.signal]), Math.round(limits.total));
  let begun: Promise<T> | undefined;
  const begin = (run: CastleRun) => {
    clearTimeout(timer);
    return (begun ??= operation({ ...run, signal }));
  };
  try {
    return await interruptible(locking, changeCastle({ ...context, signal: locking }, { verb }, begin));
  } catch (error) {
    clearTimeout(timer);
    if (begun !== undefined) return begun;
    if (signal.aborted) throw error;
    const reason =
      late.signal.aborted || !(error instanceof Error) ? "it was not available in time" : error.message;
    const [home, infrastructure] = await Promise.all([
      castleHome(folder, castle.name),
      requireInfrastructure(context),
    ]);
    const programs = { terraform: UNUSED_TERRAFORM, talosctl: "talosctl" };
    const run = createRun(context, {
      home,
      infrastructure,
      programs,
      store: openSecretStore(context, report),
    });
    await assertNotHandedOver(run);
    report({ type: "warning", message: `Continuing without the cluster's lock: ${reason}` });
    return begin(run);
  }
}

/**
 * Runs an operation that only reads. It takes no lock, so it neither waits for a change nor blocks one, and it starts
 * nothing: without a running lab, `run` is undefined.
 */
export async function inspectCastle<T>(
  context: CastleContext,
  { overwrite }: Pick<ChangeOptions, "overwrite">,
  operation: (run: CastleRun | undefined) => Promise<T>,
): Promise<T> {
  const { castle, folder } = context;
  const home = await castleHome(folder, castle.name);
  const infrastructure = await findInfrastructure(context);
  if (infrastructure === undefined) return operation(undefined);
  return withScratchHome(home, async (scratch) => {
    const platform = await loadPlatform(context, overwrite);
    const run = createRun(context, {
      home: scratch,
      infrastructure,
      programs: {
        ...(await findPrograms(context)),
        terraformConfig: await writeTerraformConfig(context, scratch),
      },
      store: openSecretStore(context, context.report),
    });
    return operation(await resolveReplaced({ ...run, platform }));
  });
}

async function loadPlatform(context: CastleContext, overwrite: boolean | undefined) {
  if (overwrite === undefined || context.castle.gitops === undefined) return undefined;
  await provideManifests(context);
  return loadPlatformInputs(context, overwrite);
}

function createRun(
  context: CastleContext,
  opened: Pick<CastleRun, "home" | "infrastructure" | "programs" | "store">,
): CastleRun {
  const { castle, report, now, signal } = context;
  const imageSources = createImageSources(context, opened.infrastructure);
  return {
    castle,
    ...opened,
    imageSources,
    charts: {
      folder: context.folder,
      insecureRegistries: context.insecureRegistries ?? [],
      findHelm: () => findHelm(context),
      findCilium: () => provideProgram(context, CILIUM_CHART_PART, openCastleParts(context, castle)),
    },
    healthyBudgets: new Set(),
    report,
    timeout: DEFAULT_TIMEOUT_MS,
    now,
    signal,
  };
}

/** Without a hypervisor, no provider runs it. */
const UNUSED_TERRAFORM: TerraformProgram = { command: "terraform", version: "" };

async function findPrograms(context: CastleContext): Promise<CastleRun["programs"]> {
  const [terraform, talosctl] = await Promise.all([
    needsTerraform(context.castle) ? findTerraform(context) : UNUSED_TERRAFORM,
    findTalosctl(context, context.castle),
  ]);
  return { terraform, talosctl };
}

interface OpenRunOptions {
  /** Only an operation that creates the cluster needs its secrets and images. */
  readonly isRaising: boolean;
}

async function openRun(
  context: CastleContext,
  home: CastleHome,
  { isRaising }: OpenRunOptions,
): Promise<CastleRun> {
  const { castle, report } = context;
  const store = openSecretStore(context, report);
  // Before the infrastructure: a missing program or an error of the store must not leave a started lab behind.
  const [programs] = await Promise.all([
    findPrograms(context),
    isRaising ? store.get("talos-secrets") : undefined,
  ]);
  // Terraform downloads its provider while the lab starts. Even after an error, a lab that is starting is waited for.
  const [opened, provider] = await Promise.allSettled([
    openInfrastructure(context, { isRaising }),
    prepareTerraform(context, home, programs.terraform),
  ]);
  if (opened.status === "rejected") throw opened.reason;
  if (provider.status === "rejected") throw provider.reason;
  const infrastructure = opened.value;
  const run = createRun(context, {
    home,
    infrastructure,
    programs: { ...programs, terraformConfig: provider.value },
    store,
  });
  if (!isRaising) return run;
  return {
    ...run,
    ownImages: await resolveCastleImages(
      context,
      castle,
      infrastructure,
      openCastleParts(context, context.castle),
    ),
  };
}

/** @returns the path of Terraform's CLI configuration, if it needs one */
async function prepareTerraform(
  context: CastleContext,
  home: CastleHome,
  program: TerraformProgram,
): Promise<string | undefined> {
  const { castle, report, signal } = context;
  const cliConfig = await writeTerraformConfig(context, home);
  // A rack has no start to wait for, so there is nothing to gain.
  if (getLab(castle) !== undefined)
    await prefetchTerraform({ directory: home.terraform, program, cliConfig, report }, signal);
  return cliConfig;
}

async function openInfrastructure(
  context: CastleContext,
  { isRaising }: OpenRunOptions,
): Promise<Infrastructure> {
  const { castle } = context;
  const { hypervisor } = castle;
  switch (hypervisor.kind) {
    case "lab": {
      const parts = openCastleParts(context, context.castle);
      const lab = await openLab(context, hypervisor, parts);
      return createLabInfrastructure(castle, hypervisor, lab, {
        vmImages: (edited) => provideVmImages(context, edited),
        ...(isRaising ? { platform: () => resolveLabPlatformParts(castle, parts) } : {}),
      });
    }
    case "proxmox": {
      // Read first, so that a missing token is reported before anything changes.
      const token = readProxmoxToken(context);
      return createRackInfrastructure(castle, hypervisor, () => token);
    }
    case "none":
      return requireInfrastructure(context);
    default:
      return hypervisor satisfies never;
  }
}
