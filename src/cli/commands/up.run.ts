import type { Change, ChangeFlags, Reviewed } from "../../cluster/change/change.ts";
import { locateUsualFolder } from "../../cluster/context/backup-folder.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { ensurePrerequisites } from "../../cluster/context/prerequisites.ts";
import { assertSecretsUsable } from "../../cluster/context/secret-store.ts";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import { assertNoMistakes } from "../../cluster/context/validate-configs.ts";
import { assertAbsentHaveJoined } from "../../cluster/infrastructure/physical/absent-nodes.ts";
import type { ChangePlan } from "../../cluster/change/change-plan.ts";
import { planUp, listCreations } from "../../features/up/effects.ts";
import { confirmEmptyEtcd } from "../../cluster/node/lost-etcd.ts";
import { up, type UpResult } from "../../features/up/up.ts";
import { formatRecoveryList, takeRecoveryList } from "../../cluster/context/recovery-list.ts";
import { addBackedUpVolumes } from "../../cluster/change/lost-disks.ts";
import { runChange } from "../../cluster/change/run-change.ts";
import { ingressAddress } from "../../manifests/platform/pool.ts";
import { apiAddress } from "../../spec/control-planes.ts";
import { known } from "../../spec/known.ts";
import { describeEndedSupport, findEndedSupport } from "../../spec/support.ts";
import { warnings as specWarnings } from "../../spec/warnings.ts";
import { formatElapsed } from "../../support/format.ts";
import { createConfirmation } from "../confirm.ts";
import type { Context } from "../context.ts";
import type { BudgetFlags, FileFlags, OutputFlags, RegistryFlags, YesFlags } from "../flags.ts";
import { collectWarnings, createCommand, formatWarnings, type ResultOf, type Warning } from "../output.ts";
import { warnOfTrackedKeys } from "../tracked-keys.ts";

/** Flags of every operation that creates a cluster. */
export interface RaiseFlags extends FileFlags, OutputFlags, RegistryFlags {
  /** Replace manual changes in castle's folder of the GitOps repository. */
  readonly overwrite: boolean;
  readonly installTools: boolean;
  /** Milliseconds. */
  readonly timeout?: number;
}

type UpFlags = Omit<RaiseFlags, "overwrite"> & YesFlags & BudgetFlags & { readonly dryRun: boolean };

export const raiseCastle = createCommand(async (context, { yes, ...flags }: UpFlags) => {
  if (flags.dryRun) return (await import("./plan.run.ts")).describePlan(context, flags);
  const castleContext = await loadCastle(context, flags.file);
  assertNoMistakes(castleContext);
  const { raised } = await runUp(
    castleContext,
    // A question is rare, so the plan is made only once, under the lock.
    { ...flags, overwrite: yes, agrees: yes, ...(yes && { yes }) },
    {
      verb: "up",
      plan: planUp,
      planWithoutLab: () => ({ effects: listCreations(castleContext.castle.nodes) }),
      needsSchedule: true,
      apply: up,
    },
  );
  return formatUpResult(castleContext, known(raised), await takeRecoveryList(castleContext));
});

interface RaisedCastle {
  readonly result: UpResult;
  readonly warnings: readonly Warning[];
  /** The physical workers that did not respond. */
  readonly absent: readonly string[];
}

/**
 * Runs `up`, or a change that ends with it, after a check of everything that it needs on this machine.
 * @param flags.agrees to the questions that come up while it runs
 * @returns `raised`, unless this is a dry run
 */
export async function runUp<P extends ChangePlan>(
  context: Context & CastleContext,
  flags: Omit<RaiseFlags, "file" | "output"> & ChangeFlags & { readonly agrees?: boolean },
  change: Change<P, UpResult>,
): Promise<Reviewed<P> & { readonly raised: RaisedCastle | undefined }> {
  const { overwrite, installTools, agrees = false, yes = agrees } = flags;
  const { report, warnings } = collectWarnings(context.report);
  const collecting = { ...context, report };
  const failed = new AbortController();
  const absentNodes = new Set<string>();
  // The machines boot while the platform's parts are still being built.
  let platform = Promise.resolve();
  try {
    const { plan, review, result } = await runChange(collecting, flags, {
      ...change,
      effects: [{ kind: "reconcile" }],
      overwrite,
      confirm: createConfirmation(collecting, agrees),
      prepare: async () => {
        warnOfSpec(collecting);
        await Promise.all([assertSecretsUsable(collecting), warnOfTrackedKeys(collecting)]);
        const signal = AbortSignal.any([context.signal, failed.signal]);
        ({ platform } = await ensurePrerequisites({ ...collecting, signal }, installTools));
      },
      apply: async (locked, planned) => {
        const run = { ...locked, absentNodes, confirmErase: createConfirmation(collecting, yes) };
        if (planned.replacesEtcd === true) await confirmEmptyEtcd(run);
        const raised = await change.apply(await addBackedUpVolumes(context, run), planned);
        await assertAbsentHaveJoined(run);
        return raised;
      },
    });
    await platform;
    return { plan, review, raised: result && { result, warnings, absent: [...absentNodes] } };
  } catch (error) {
    failed.abort();
    await platform.catch(() => undefined);
    throw error;
  }
}

function warnOfSpec(context: CastleContext): void {
  const { castle, now, report } = context;
  const { problem = [] } = locateUsualFolder(context);
  const versions = { Talos: [castle.talos.version], Kubernetes: [castle.kubernetes.version] };
  const ended = findEndedSupport(versions, now()).map(describeEndedSupport);
  for (const { message, hint } of [specWarnings(castle), ended, problem].flat())
    report({ type: "warning", message, ...(hint === undefined ? {} : { hint }) });
}

export function formatUpResult(
  { castle }: CastleContext,
  { result, warnings, absent }: RaisedCastle,
  recovery: readonly string[] = [],
): ResultOf<"CastleRaised"> {
  const { name, network, nodes, sites = [] } = castle;
  const { platform, ...milliseconds } = result;
  const ingress = platform === undefined ? undefined : ingressAddress(castle);
  const ready = nodes.length - absent.length;
  const urls = platform?.urls ?? [];
  return {
    kind: "CastleRaised",
    data: {
      castle: name,
      vip: apiAddress({ network, nodes }),
      nodes: nodes.map((node) => node.name),
      ...(platform === undefined
        ? {}
        : {
            platform: {
              revision: platform.revision,
              ...(ingress === undefined ? {} : { ingress }),
              sites: sites.map((site, index) => ({ name: site.name, host: site.host, url: urls[index] })),
            },
          }),
      warnings,
      ...(recovery.length > 0 && { recovery }),
      milliseconds: { ...milliseconds, ...(platform === undefined ? {} : { pages: platform.pages }) },
    },
    text: [
      `Cluster ${name} is up: ${ready} ${ready === 1 ? "node" : "nodes"} Ready behind ${apiAddress({ network, nodes })} after ${formatElapsed(result.ready)} (API after ${formatElapsed(result.api)}).`,
      ...absent.map((node) => `${node} did not respond and was left as it is. Run castle up when it is on.`),
      ...(platform === undefined
        ? []
        : [
            `Flux runs ${platform.revision}${urls.length === 0 ? "." : `; sites ready after ${formatElapsed(platform.pages)}:`}`,
          ]),
      ...urls.map(
        (url, index) => `  ${url}${ingress === undefined ? "" : ` (${sites[index]?.host} at ${ingress})`}`,
      ),
      ...formatRecoveryList(recovery),
      "Next: castle status, castle kubectl -- get nodes",
      ...formatWarnings(warnings),
    ].join("\n"),
  };
}
