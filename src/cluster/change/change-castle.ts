import type { CastleContext } from "../context/context.ts";
import { findInfrastructure, requireInfrastructure } from "../hypervisor/infrastructure.ts";
import { openLab } from "../hypervisor/lab.ts";
import {
  openCastleParts,
  provideManifests,
  provideMoverImages,
  provideProgram,
  provideVmImages,
} from "../tools/parts.ts";
import {
  createImageSources,
  loadPlatformInputs,
  resolveCastleImages,
  resolveLabPlatformParts,
} from "../config/platform-inputs.ts";
import {
  findHelm,
  deferTalosctl,
  findTerraform,
  needsTerraform,
  writeTerraformConfig,
} from "../tools/programs.ts";
import { openSecretStore } from "../secrets/secret-store.ts";
import { assertConfigsValid } from "../config/validate-configs.ts";
import { ignoreFailure, isFailure } from "../../support/errors/failure.ts";
import { hasKvm } from "../../lab/machine/qemu/host.ts";
import { castleHome, withScratchHome } from "../infrastructure/home.ts";
import { type CastleHome, homeOf } from "../../formats/home/paths.ts";
import type { Infrastructure } from "../infrastructure/infrastructure.ts";
import { resolveReplaced } from "../infrastructure/adopted-machines.ts";
import { createLabInfrastructure } from "../infrastructure/lab.ts";
import { createProxmoxInfrastructure } from "../infrastructure/proxmox.ts";
import type { DrainingRun } from "../node/drain/draining-run.ts";
import type { PlatformRun } from "../platform/platform-run.ts";
import { withCastleLock } from "./lock/castle-lock.ts";
import { withLocalLock } from "./lock/local-lock.ts";
import { prefetchTerraform, readProxmoxToken } from "../../clients/machines/providers.ts";
import type { TerraformProgram } from "../../clients/machines/terraform-program.ts";
import { CILIUM_CHART_PART } from "../../manifests/platform/cilium.ts";
import { listLabVms } from "../../spec/driver.ts";
import { getLab } from "../../spec/lab.ts";
import { abortAfter } from "../../support/abort-after.ts";
import { interruptible } from "../../support/interruptible.ts";
import { recordRun } from "./record-run.ts";
import { getVersions, isUntested } from "../../spec/untested.ts";

/** A run as a command gets it. */
export interface OpenedRun extends PlatformRun, DrainingRun {}

interface ChangeOptions {
  readonly verb: string;
  /** Replace manual changes in the GitOps repository; undefined if the operation does not touch the platform. */
  readonly overwrite?: boolean | undefined;
  /** Milliseconds that a single wait may take, such as a node's boot. */
  readonly timeout?: number | undefined;
}

/** Milliseconds: the firmware and the disks of real hosts are slow. */
const DEFAULT_TIMEOUT_MS = 300_000;
/** For a lab whose virtual machines run without KVM. */
const EMULATION_FACTOR = 4;

/**
 * Runs an operation with the cluster's locks, on this machine and among all operators, and records every event in a
 * journal. It checks no plan: commands use `runChange`.
 */
export async function changeCastle<T>(
  context: CastleContext,
  { verb, overwrite, timeout }: ChangeOptions,
  operation: (run: OpenedRun) => Promise<T>,
): Promise<T> {
  const { castle, folder, env } = context;
  const isCreating = overwrite !== undefined;
  if (isCreating) await assertConfigsValid(context);
  const home = await castleHome(folder, castle.name);
  return withLocalLock(home.lock, verb, () =>
    recordRun(context, context, verb, async (recorded) => {
      const platform = await loadPlatform(recorded, overwrite);
      const opened = await openRun(recorded, home, { isCreating });
      const isEmulated = listLabVms(castle).length > 0 && !(await hasKvm());
      const fallback = DEFAULT_TIMEOUT_MS * (isEmulated ? EMULATION_FACTOR : 1);
      const run = { ...opened, platform, timeout: timeout ?? fallback };
      return withCastleLock({ run, verb, environment: env }, async (held) =>
        operation(await resolveReplaced(held)),
      );
    }),
  );
}

export interface Urgency {
  /**
   * Milliseconds from now: for the locks, and for everything including their release. Undefined: the operation goes on
   * without the locks only if the hypervisor does not respond, has no quorum, is not trusted, or rejects the token.
   */
  readonly limits: { readonly lock: number; readonly total: number } | undefined;
}

/**
 * Like `changeCastle`, for an operation that cannot wait. If the locks or what they need are not available in time, it
 * runs without them, and losing them does not end it.
 */
export async function changeCastleUrgently<T>(
  context: CastleContext,
  verb: string,
  { limits }: Urgency,
  operation: (run: OpenedRun) => Promise<T>,
): Promise<T> {
  const { castle, folder, report, signal } = context;
  const late = new AbortController();
  const timer = limits && setTimeout(() => late.abort(), limits.lock);
  const locking = limits && abortAfter(AbortSignal.any([signal, late.signal]), Math.round(limits.total));
  let begun: Promise<T> | undefined;
  const begin = (run: OpenedRun) => {
    clearTimeout(timer);
    return (begun ??= operation({ ...run, signal }));
  };
  try {
    if (locking === undefined) return await changeCastle(context, { verb }, begin);
    return await interruptible(locking, changeCastle({ ...context, signal: locking }, { verb }, begin));
  } catch (error) {
    clearTimeout(timer);
    if (begun !== undefined) return begun;
    if (signal.aborted || (limits === undefined && !isHypervisorUnusable(error))) throw error;
    const reason =
      late.signal.aborted || !(error instanceof Error) ? "it was not available in time" : error.message;
    const run = createRun(context, {
      infrastructure: await requireInfrastructure(context),
      home: await castleHome(folder, castle.name),
      programs: UNUSED_PROGRAMS,
      store: openSecretStore(context, report),
    });
    report({ type: "warning", message: `Continuing without the cluster's lock: ${reason}` });
    return begin(run);
  }
}

/**
 * Runs an operation that only reads. It takes no lock, so it neither waits for a change nor blocks one, and it starts
 * nothing: without a running lab, `run` is undefined.
 * @param options.needsTools false: the operation runs no Terraform, and works without what is not installed yet
 */
export async function inspectCastle<T>(
  context: CastleContext,
  { overwrite, needsTools = true }: Pick<ChangeOptions, "overwrite"> & { readonly needsTools?: boolean },
  operation: (run: OpenedRun | undefined) => Promise<T>,
): Promise<T> {
  const { castle, folder } = context;
  const infrastructure = await findInfrastructure(context);
  if (infrastructure === undefined) return operation(undefined);
  const home = await castleHome(folder, castle.name);
  return withScratchHome(home, async (scratch) => {
    const loading = loadPlatform(context, overwrite);
    const platform = await (needsTools ? loading : loading.catch(ignoreFailure));
    const run = createRun(context, {
      home: scratch,
      infrastructure,
      programs: needsTools
        ? { ...(await findPrograms(context)), terraformConfig: await writeTerraformConfig(context, scratch) }
        : { ...UNUSED_PROGRAMS, talosctl: deferTalosctl(context, castle) },
      store: openSecretStore(context, context.report),
    });
    const resolved = await resolveReplaced(run).catch((error: unknown) => {
      // A plan that needs the hypervisor reports this itself.
      if (needsTools || !isFailure(error)) throw error;
      return run;
    });
    return operation({ ...resolved, platform });
  });
}

function isHypervisorUnusable(error: unknown): boolean {
  const causes = ["endpoint-unreachable", "no-quorum", "token-rejected", "certificate-untrusted"];
  return isFailure(error) && causes.some((cause) => error.code === `infra/${cause}`);
}

async function loadPlatform(context: CastleContext, overwrite: boolean | undefined) {
  if (overwrite === undefined || context.castle.gitops === undefined) return undefined;
  await provideManifests(context);
  return loadPlatformInputs(context, overwrite);
}

function createRun(
  context: CastleContext,
  opened: Pick<OpenedRun, "home" | "infrastructure" | "programs" | "store">,
): OpenedRun {
  const { castle, report, now, signal } = context;
  const imageSources = createImageSources(context, opened.infrastructure);
  return {
    castle,
    ...opened,
    store: context.urgentStore ?? opened.store,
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
const UNUSED_PROGRAMS = { terraform: UNUSED_TERRAFORM, talosctl: "talosctl" };

async function findPrograms(context: CastleContext): Promise<OpenedRun["programs"]> {
  const terraform = needsTerraform(context.castle) ? await findTerraform(context) : UNUSED_TERRAFORM;
  return { terraform, talosctl: deferTalosctl(context, context.castle) };
}

interface OpenRunOptions {
  /** Only an operation that creates the cluster needs its secrets and images. */
  readonly isCreating: boolean;
}

async function openRun(
  context: CastleContext,
  home: CastleHome,
  { isCreating }: OpenRunOptions,
): Promise<OpenedRun> {
  const { castle, report } = context;
  const store = openSecretStore(context, report);
  // Before the infrastructure: a missing program or an error of the store must not leave a started lab behind.
  const [programs] = await Promise.all([
    findPrograms(context),
    isCreating ? store.get("talos-secrets") : undefined,
  ]);
  // Terraform downloads its provider while the lab starts. Even after an error, a lab that is starting is waited for.
  const [opened, provider] = await Promise.allSettled([
    openInfrastructure(context, { isCreating }),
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
  if (!isCreating) return run;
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
  // A Proxmox cluster has no start to wait for, so there is nothing to gain.
  if (getLab(castle) !== undefined)
    await prefetchTerraform({ directory: home.terraform, program, cliConfig, report }, signal);
  return cliConfig;
}

async function openInfrastructure(
  context: CastleContext,
  { isCreating }: OpenRunOptions,
): Promise<Infrastructure> {
  const { castle } = context;
  const { hypervisor } = castle;
  switch (hypervisor.kind) {
    case "lab": {
      // No lab starts containers of an untested release, but a running one can still stop and start those that it has.
      const cannotStart = listLabVms(castle).length === 0 && isUntested(getVersions(castle));
      const running = cannotStart ? await findInfrastructure(context) : undefined;
      if (running !== undefined) return running;
      const parts = openCastleParts(context, context.castle);
      const lab = await openLab(context, hypervisor, parts);
      return createLabInfrastructure(castle, hypervisor, lab, {
        moverImages: () => provideMoverImages(context),
        vmImages: (edited) => provideVmImages(context, edited),
        ...(isCreating ? { platform: () => resolveLabPlatformParts(castle, parts) } : {}),
      });
    }
    case "proxmox": {
      // Read first, so that a missing token is reported before anything changes.
      const token = readProxmoxToken(context);
      return createProxmoxInfrastructure(
        castle,
        hypervisor,
        () => token,
        homeOf(context.folder, castle.name),
      );
    }
    case "none":
      return requireInfrastructure(context);
    default:
      return hypervisor satisfies never;
  }
}
