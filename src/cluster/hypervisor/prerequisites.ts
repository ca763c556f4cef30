import { ignoreCode } from "../../support/errors/failure.ts";
import type { CastleContext, HostContext } from "../context/context.ts";
import {
  goCacheOptions,
  listRequiredParts,
  openCastleParts,
  openParts,
  planRequiredParts,
  provideParts,
  readPartsSource,
  type SelectedParts,
} from "../tools/parts.ts";
import { findTerraform, hasHelm, hasTalosctl, needsTerraform } from "../tools/programs.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { estimateBuild } from "../../parts/build-progress.ts";
import { assertSpace } from "../../parts/build-space.ts";
import { startPlan } from "../../parts/builder.ts";
import { isNeededFirst } from "../../parts/part-sets.ts";
import { isBuildable, isOptional } from "../../parts/part.ts";
import type { PartsPlan } from "../../parts/plan.ts";
import { needsHelm } from "../../parts/proxmox-parts.ts";
import type { PartsStore } from "../../parts/store.ts";
import {
  buildTools,
  dataDiskTools,
  describeMissingTools,
  ensureTools,
  findMissingTools,
  gitTool,
  labTools,
  listVmTools,
  type ToolRequirement,
  unpackTools,
} from "../../parts/tool-requirements.ts";
import { isContainer, listLabVms } from "../../spec/driver.ts";
import { getLab } from "../../spec/lab.ts";
import { listStorageNodes } from "../../spec/workload-nodes.ts";
import { assertNoProblems, checkKernel, collectProblems, findHostProblems } from "./preflight.ts";

/**
 * Prepares this machine to create a cluster: checks it, then downloads or builds the missing parts.
 * @returns as soon as machines can be created; `platform` resolves when the platform's parts are ready too
 * @throws CastleError that lists every problem, before anything is downloaded or built
 */
export async function ensurePrerequisites(
  context: CastleContext,
  installTools: boolean,
): Promise<{ readonly platform: Promise<void> }> {
  const { castle } = context;
  const isLab = getLab(castle) !== undefined;
  const programs = isLab || (await hasTalosctl(context, castle)) ? [] : ["talosctl"];
  if (needsHelm(castle) && !(await hasHelm(context))) programs.push("helm");
  const diskTools = listStorageNodes(castle).some((node) => isContainer(castle, node)) ? dataDiskTools : [];
  const proxmoxTools = castle.gitops === undefined ? [] : [gitTool];
  return prepareMachine(context, {
    store: openCastleParts(context, castle),
    names: listRequiredParts(context, castle, programs),
    tools: isLab ? [...labTools, ...diskTools, ...listVmTools(listLabVms(castle))] : proxmoxTools,
    problems: await findHostProblems(context),
    runsTerraform: needsTerraform(castle),
    installTools,
  });
}

/** As `ensurePrerequisites`, and waits for all parts. */
export async function ensureCastleParts(context: CastleContext, installTools: boolean): Promise<void> {
  await (await ensurePrerequisites(context, installTools)).platform;
}

/** Prepares this machine to run a lab's machines. */
export async function ensureLabParts(
  context: HostContext,
  store: PartsStore,
  installTools: boolean,
): Promise<void> {
  const { platform } = await prepareMachine(context, {
    store,
    names: store.defaultParts(),
    tools: labTools,
    problems: await checkKernel(store.part("node-rootfs").version),
    runsTerraform: false,
    installTools,
  });
  await platform;
}

/** Downloads OpenTofu if this machine has no Terraform and the user agrees. @throws CastleError infra/terraform-missing */
export async function ensureTerraform(context: HostContext, install: boolean): Promise<void> {
  const [problem] = await collectProblems(() => findTerraform(context));
  if (problem === undefined) return;
  if (!(install || (await askToInstall(context, [problem])))) throw problem;
  await provideParts(context, openParts(context), ["tofu"]);
}

interface Prerequisites extends Omit<SelectedParts, "sets"> {
  readonly tools: readonly ToolRequirement[];
  /** Found by earlier checks. */
  readonly problems: readonly CastleError[];
  readonly installTools: boolean;
}

async function prepareMachine(
  context: HostContext,
  { store, names, problems, runsTerraform, installTools, ...rest }: Prerequisites,
): Promise<{ readonly platform: Promise<void> }> {
  const { report, signal, env } = context;
  // No installation or download helps with these, so no server is asked.
  if (context.uid === 0 && problems.some(({ code }) => code === "lab/not-root")) assertNoProblems(problems);
  const [plan, terraform] = await Promise.all([
    omitUnbuildable(store, names).then((possible) => planRequiredParts(context, store, possible)),
    collectProblems(() => runsTerraform && findTerraform(context)),
  ]);
  const caches = goCacheOptions(context);
  const unobtainable = [...plan.unavailable].flatMap(([name, error]) =>
    readPartsSource(context) === "download" || !isBuildable(store.part(name)) ? [error] : [],
  );
  const mayBuild = unobtainable.length === 0;
  if (mayBuild) warnOfUnavailable(context, plan);
  const tools = [
    ...rest.tools,
    ...(plan.downloads.some(({ source }) => source.kind === "node-rootfs") ? unpackTools : []),
    ...(mayBuild ? await buildTools(plan.builds, store.modules) : []),
  ];
  const missing = await findMissingTools(tools);
  const installable = [
    ...(missing.length === 0
      ? []
      : [new CastleError("parts/tools-missing", await describeMissingTools(missing))]),
    ...terraform,
  ];
  const others = await collectProblems(
    () => assertPartsIntact(store, plan),
    () => (mayBuild ? assertSpace(store, plan, caches) : assertNoProblems(unobtainable.slice(0, 1))),
  );
  const canFix = problems.length + others.length === 0 && missing.every((tool) => tool.package !== undefined);
  if (!canFix || !(installTools || (await askToInstall(context, installable)))) {
    assertNoProblems([...problems, ...installable, ...others]);
  }
  await ensureTools(missing, true);
  if (terraform.length > 0) await ensureTerraform(context, true);
  const first = names.filter((name) => isNeededFirst(store.part(name)));
  const { whole } = await startPlan(store, { plan, first }, { report, signal, env, ...caches });
  return { platform: whole };
}

/** Leaves out the optional parts that this machine has no Go for. */
async function omitUnbuildable(store: PartsStore, names: readonly string[]): Promise<readonly string[]> {
  const isOwn = (name: string) => isOptional(store.part(name)) && store.part(name).source.kind === "image";
  const tools = await buildTools(await store.missing(names.filter(isOwn)), store.modules);
  if ((await findMissingTools(tools)).length === 0) return names;
  return names.filter((name) => !isOptional(store.part(name)));
}

function warnOfUnavailable({ report }: HostContext, { unavailable, builds }: PartsPlan): void {
  const [first] = unavailable.values();
  if (first === undefined) return;
  const isRefused =
    first.code === "image/credentials" ||
    (first.code === "image/registry-refused" && first.hint !== undefined);
  const parts = unavailable.size > 3 ? `${unavailable.size} parts` : [...unavailable.keys()].join(", ");
  report({
    type: "warning",
    message: `castle has to compile ${parts}, which takes ${estimateBuild(builds)}, or up to three times as long on a slow machine: ${first.message}`,
    hint: `to download instead, ${isRefused ? "renew or remove the registry's login: docker login, or docker logout" : "check the network, or set HTTPS_PROXY or CASTLE_MIRROR"}`,
  });
}

/** Reports a modified part instead of replacing it, because its owner may want to know the reason. */
async function assertPartsIntact(store: PartsStore, { downloads, builds }: PartsPlan): Promise<void> {
  for (const { name } of [...downloads, ...builds]) {
    await store.resolve(name).catch(ignoreCode("parts/missing"));
  }
}

/** On a terminal, offers to install what these errors report as missing. */
async function askToInstall(context: HostContext, errors: readonly CastleError[]): Promise<boolean> {
  const names = errors.flatMap(({ code, details: { packages } }) => {
    if (code === "infra/terraform-missing") return ["OpenTofu (into castle's cache)"];
    return Array.isArray(packages) ? packages.map(String) : [];
  });
  if (names.length === 0) return false;
  const question = [...errors.map(({ message }) => message), `Install ${names.join(", ")}?`].join("\n");
  return (await context.ask?.(question)) === true;
}

/** Installs missing tools with `--install-tools` or after a yes. @throws CastleError parts/tools-missing */
export async function offerTools(
  context: HostContext,
  tools: readonly ToolRequirement[],
  install: boolean,
): Promise<void> {
  const problems = await collectProblems(() => ensureTools(tools, install));
  if (!install && (await askToInstall(context, problems))) await ensureTools(tools, true);
  else assertNoProblems(problems);
}
