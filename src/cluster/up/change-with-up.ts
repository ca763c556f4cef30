import type { Change, ChangeFlags, Reviewed } from "../change/change.ts";
import { locateUsualFolder } from "../backup/location/folder.ts";
import type { CastleContext } from "../context/context.ts";
import { ensurePrerequisites } from "../hypervisor/prerequisites.ts";
import { assertSecretsUsable } from "../secrets/secret-store.ts";
import { assertAbsentHaveJoined } from "../infrastructure/physical/absent-nodes.ts";
import type { ChangePlan } from "../plan/change-plan.ts";
import { confirmEmptyEtcd } from "../node/lost-etcd.ts";
import type { UpResult } from "./up.ts";
import { addBackedUpVolumes } from "../backup/loss/lost-disks.ts";
import { runChange } from "../change/run-change.ts";
import { describeEndedSupport, findEndedSupport } from "../../spec/support.ts";
import { warnings as specWarnings } from "../../spec/warnings.ts";
import { createConfirmation } from "../change/agreement.ts";
import { collectWarnings, type Warning } from "../../support/journal/warnings.ts";
import { warnOfTrackedKeys } from "./tracked-keys.ts";

/** For `castle up`, and for every command that ends with it. */
export interface UpRequest extends ChangeFlags {
  /** Replace manual changes in castle's folder of the GitOps repository. */
  readonly overwrite: boolean;
  readonly installTools: boolean;
}

export interface CreatedCastle {
  readonly result: UpResult;
  readonly warnings: readonly Warning[];
  /** The physical workers that did not respond. */
  readonly absent: readonly string[];
}

/**
 * Runs `up`, or a change that ends with it, after a check of everything that it needs on this machine.
 * @param request.agrees to the questions that come up while it runs
 * @returns `created`, unless this is a dry run
 */
export async function runChangeWithUp<P extends ChangePlan>(
  context: CastleContext,
  request: UpRequest & { readonly agrees?: boolean },
  change: Change<P, UpResult>,
): Promise<Reviewed<P> & { readonly created: CreatedCastle | undefined }> {
  const { overwrite, installTools, agrees = false, yes = agrees } = request;
  const { report, warnings } = collectWarnings(context.report);
  const collecting = { ...context, report };
  const failed = new AbortController();
  const absentNodes = new Set<string>();
  // The machines boot while the platform's parts are still being built.
  let platform = Promise.resolve();
  try {
    const { plan, review, result } = await runChange(collecting, request, {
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
        const applied = await change.apply(await addBackedUpVolumes(context, run), planned);
        await assertAbsentHaveJoined(run);
        return applied;
      },
    });
    await platform;
    return { plan, review, created: result && { result, warnings, absent: [...absentNodes] } };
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
