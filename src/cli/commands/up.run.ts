import { changeCastle } from "../../operations/change/change-castle.ts";
import type { CastleContext } from "../../context/context.ts";
import { assertSecretsUsable } from "../../context/secret-store.ts";
import { loadCastle } from "../../context/spec-file.ts";
import type { CastleRun } from "../../lifecycle/castle-run.ts";
import { assertAbsentHaveJoined } from "../../lifecycle/infrastructure/physical/absent-nodes.ts";
import { up, type UpResult } from "../../lifecycle/up/up.ts";
import { ingressAddress } from "../../platform/pool.ts";
import { describeEndedSupport, findEndedSupport } from "../../spec/support.ts";
import { warnings as specWarnings } from "../../spec/warnings.ts";
import { formatElapsed } from "../../support/format.ts";
import { createConfirmation } from "../confirm.ts";
import type { Context } from "../context.ts";
import type { BudgetFlags, FileFlags, OutputFlags, RegistryFlags, YesFlags } from "../flags.ts";
import { collectWarnings, createCommand, formatWarnings, type ResultOf, type Warning } from "../output.ts";
import { ensurePrerequisites } from "../../context/prerequisites.ts";
import { apiAddress } from "../../spec/control-planes.ts";
import { takeRecoveryList, warnOfTrackedKeys } from "../recovery-list.ts";
import { assertNoMistakes } from "../../context/validate-configs.ts";

/** Flags of every operation that creates a cluster. */
export interface RaiseFlags extends FileFlags, OutputFlags, RegistryFlags {
  /** Replace manual changes in castle's folder of the GitOps repository. */
  readonly overwrite: boolean;
  readonly installTools: boolean;
  /** Milliseconds. */
  readonly timeout?: number;
}

type UpFlags = Omit<RaiseFlags, "overwrite"> & YesFlags & BudgetFlags & { readonly dryRun: boolean };

export const raiseCastle = createCommand(async (context, { yes, ignoreBudgets, ...flags }: UpFlags) => {
  if (flags.dryRun) return (await import("./plan.run.ts")).describePlan(context, flags);
  const castleContext = await loadCastle(context, flags.file);
  assertNoMistakes(castleContext);
  const raise = (run: CastleRun) => up({ ...run, ignoredBudgets: ignoreBudgets });
  return formatUpResult(
    castleContext,
    await runUp(castleContext, "up", { ...flags, overwrite: yes, agrees: yes }, raise),
  );
});

interface RaisedCastle {
  readonly result: UpResult;
  readonly warnings: readonly Warning[];
  readonly recovery: readonly string[];
  /** The physical workers that did not respond. */
  readonly absent: readonly string[];
}

/** Creates a cluster after a check of everything that the run needs. @param operation `up`, or one that ends with it */
export async function runUp(
  context: Context & CastleContext,
  verb: string,
  {
    overwrite,
    installTools,
    timeout,
    agrees = false,
    yes = agrees,
  }: Omit<RaiseFlags, "file" | "output"> & Partial<YesFlags> & { readonly agrees?: boolean },
  operation: (run: CastleRun) => Promise<UpResult>,
): Promise<RaisedCastle> {
  const { report, warnings } = collectWarnings(context.report);
  const collecting = { ...context, report };
  const { castle, now } = context;
  const versions = { Talos: [castle.talos.version], Kubernetes: [castle.kubernetes.version] };
  const ended = findEndedSupport(versions, now()).map(describeEndedSupport);
  for (const { message, hint } of [...specWarnings(castle), ...ended]) {
    report({ type: "warning", message, ...(hint === undefined ? {} : { hint }) });
  }
  await Promise.all([assertSecretsUsable(collecting), warnOfTrackedKeys(collecting)]);
  const failed = new AbortController();
  const signal = AbortSignal.any([context.signal, failed.signal]);
  // The machines boot while the platform's parts are still being built.
  const { platform } = await ensurePrerequisites({ ...collecting, signal }, installTools);
  try {
    const absentNodes = new Set<string>();
    const result = await changeCastle(
      collecting,
      { verb, overwrite, timeout, confirm: createConfirmation(collecting, agrees) },
      async (locked) => {
        const run = { ...locked, absentNodes, confirmErase: createConfirmation(collecting, yes) };
        const raised = await operation(run);
        await assertAbsentHaveJoined(run);
        return raised;
      },
    );
    await platform;
    return {
      result,
      warnings,
      absent: [...absentNodes],
      recovery: verb === "up" ? await takeRecoveryList(context) : [],
    };
  } catch (error) {
    failed.abort();
    await platform.catch(() => undefined);
    throw error;
  }
}

export function formatUpResult(
  { castle }: CastleContext,
  { result, warnings, recovery, absent }: RaisedCastle,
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
      ...(recovery.length === 0 ? [] : ["To recover if this machine is lost, keep these in another place:"]),
      ...recovery.map((item) => `  - ${item}`),
      "Next: castle status, castle kubectl -- get nodes",
      ...formatWarnings(warnings),
    ].join("\n"),
  };
}
