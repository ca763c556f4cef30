import { readBareSpec } from "../../cluster/config/spec-file.ts";
import { openUrgentStore } from "../../cluster/secrets/urgent-store.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { affectNodes } from "../../cluster/infrastructure/effects.ts";
import { listShares } from "../../cluster/infrastructure/providers.ts";
import { assertAllOff, type NodeShutdown } from "./shut-down-node.ts";
import { checkStopCredentials, toCredentialWarning } from "./stop-credentials.ts";
import { STOP_SHARES, type StopClock, stopCluster } from "./stop.ts";
import { runChange } from "../../cluster/change/run-change.ts";
import { requireSecret } from "../../clients/secrets/require-secret.ts";
import { listPhysical } from "../../spec/metal.ts";
import { listMachines } from "../../cluster/infrastructure/machines.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { ChangeFlags } from "../../cluster/change/change.ts";
import type { HostContext } from "../../cluster/context/context.ts";
import type { CredentialCheck } from "./documents.ts";
import type { Castle } from "../../spec/castle.ts";

export interface StopRequest extends ChangeFlags {
  readonly file: string;
  /** Milliseconds from the start of the process. With it, nobody is asked. */
  readonly deadline?: number;
}

/** For the shutdown, the guards, and the lock. */
const SECRETS = ["talosconfig", "kubeconfig", "handed-over", "gitops-credentials"] as const;
/** The minimum lets the store fall back on its local copy if Infisical is off. */
const STORE_TIMEOUT_MS = { min: 6_000, max: 30_000 };

export interface StopResult {
  readonly castle: Castle;
  readonly order: readonly string[];
  readonly question: string;
  readonly credentials: readonly CredentialCheck[];
  readonly nodes: readonly NodeShutdown[] | undefined;
}

/** `castle stop`. A dry run has no `nodes`. @throws CastleError lifecycle/still-running */
export async function runStop(
  host: HostContext,
  { file, deadline, ...flags }: StopRequest,
): Promise<StopResult> {
  const { context, failure } = await openCastle(host, file, deadline);
  const { castle } = context;
  const order = castle.nodes
    .toSorted((one, other) => Number(other.role === "worker") - Number(one.role === "worker"))
    .map(({ name }) => name);
  const what = `stop all applications of cluster ${castle.name}, and shut down ${order.join(", ")}`;
  // performance.now() counts from the start of the process.
  const until = (share: number) => Math.max(0, share * (deadline ?? 0) - performance.now());
  const isUrgent = deadline !== undefined;
  const apply = async (run: CastleRun) => {
    const remaining: StopClock = (phase) => {
      if (isUrgent) return until(STOP_SHARES[phase]);
      return phase === "end" ? Infinity : run.timeout;
    };
    const warn = async () => {
      for (const check of await checkStopCredentials(run, failure, remaining("end"))) {
        // By now, a node may be off.
        if (check.status !== "ok" && check.status !== "unknown")
          run.report({ type: "warning", ...toCredentialWarning(check) });
      }
    };
    return (await Promise.all([warn(), stopCluster(run, remaining)]))[1];
  };
  const { plan, result } = await runChange(
    context,
    { ...flags, yes: flags.yes === true || isUrgent },
    {
      verb: "stop",
      secrets: "none",
      urgency: {
        limits: isUrgent ? { lock: until(STOP_SHARES.lock), total: until(STOP_SHARES.end) } : undefined,
      },
      plan: async (run) => {
        if (failure?.code === "secrets/missing") await assertStoppable(run);
        // Without a deadline, a token that is not set is an error.
        if (!isUrgent) await listShares(run);
        if (flags.dryRun) await listMachines(run);
        const credentials = flags.dryRun ? await checkStopCredentials(run, failure) : [];
        return { effects: affectNodes("shut-down", castle.nodes), question: what, credentials };
      },
      apply,
    },
  );
  if (result !== undefined) assertAllOff(result);
  return { castle, order, question: what, credentials: plan.credentials, nodes: result };
}

/** Without any credentials, only its VMs show that the cluster exists. @throws CastleError lifecycle/not-raised */
async function assertStoppable(run: CastleRun): Promise<void> {
  const { castle, store } = run;
  if ((await store.get("talosconfig")) !== undefined) return;
  const machines = await listMachines(run);
  if (
    machines.some(({ vmid, name }) => castle.nodes.some((node) => node.vmid === vmid || node.name === name))
  )
    return;
  if (listPhysical(castle).length === 0) await requireSecret(run, "talosconfig");
  throw new CastleError("lifecycle/not-raised", {
    message: `The physical machines of cluster ${castle.name} may be running, but ${store.description} has no credentials to shut them down`,
    hint: "castle secrets recover",
  });
}

/** Skips the patches and their values, which a shutdown does not need, and which would wait for the store. */
async function openCastle(host: HostContext, file: string, deadline = Infinity) {
  const loaded = { ...host, ...(await readBareSpec(host, file)) };
  const { min, max } = STORE_TIMEOUT_MS;
  const timeout = Math.min(max, Math.max(min, deadline * STOP_SHARES.lock));
  const { store, failure } = await openUrgentStore(loaded, SECRETS, timeout);
  return { context: { ...loaded, urgentStore: store }, failure };
}
