import type { Context } from "../context.ts";
import { readBareSpec } from "../../cluster/context/spec-file.ts";
import { openUrgentStore } from "../../cluster/context/urgent-store.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { affectNodes } from "../../cluster/infrastructure/effects.ts";
import { listShares } from "../../cluster/infrastructure/providers.ts";
import { assertAllOff, type NodeShutdown } from "../../features/maintenance/shut-down-node.ts";
import { checkStopCredentials, type CredentialCheck } from "../../features/maintenance/stop-credentials.ts";
import { STOP_SHARES, type StopClock, stopCluster } from "../../features/maintenance/stop.ts";
import { runChange } from "../../cluster/change/run-change.ts";
import { requireSecret } from "../../clients/secrets/require-secret.ts";
import type { Castle } from "../../spec/castle.ts";
import { listPhysical } from "../../spec/metal.ts";
import { createCommand, formatWarnings, type ResultOf, type Warning } from "../output.ts";
import { formatList, listNames, type OperateFlags } from "./maintenance.run.ts";
import { listMachines } from "../../cluster/infrastructure/machines.ts";
import { CastleError } from "../../support/errors/castle-error.ts";

/** For the shutdown, the guards, and the lock. */
const SECRETS = ["talosconfig", "kubeconfig", "handed-over", "gitops-credentials"] as const;
/** The minimum lets the store fall back on its local copy if Infisical is off. */
const STORE_TIMEOUT_MS = { min: 6_000, max: 30_000 };

export const stopCastle = createCommand(
  async (context, { deadline, ...flags }: OperateFlags & { readonly deadline?: number }) => {
    const { castleContext, failure } = await openCastle(context, flags.file, deadline);
    const { name: castle, nodes: all } = castleContext.castle;
    const order = listNames(
      all.toSorted((one, other) => Number(other.role === "worker") - Number(one.role === "worker")),
    );
    const what = `stop all applications of cluster ${castle}, and shut down ${order.join(", ")}`;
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
            run.report({ type: "warning", ...toWarning(check) });
        }
      };
      return (await Promise.all([warn(), stopCluster(run, remaining)]))[1];
    };
    const { plan, result } = await runChange(
      castleContext,
      { ...flags, yes: flags.yes || isUrgent },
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
          return { effects: affectNodes("shut-down", all), question: what, credentials };
        },
        apply,
      },
    );
    if (result !== undefined) return describeShutdown(castleContext.castle, result);
    const { credentials } = plan;
    const lines = credentials.flatMap((check) =>
      check.status === "ok" ? `✓ ${TITLES[check.name]} works` : formatWarnings([toWarning(check)]),
    );
    return {
      kind: "CastleStopped",
      data: { castle, done: false, nodes: order.map((name) => ({ name })), credentials },
      text: [`This would ${what}`, ...lines].join("\n"),
      exit: credentials.every(({ status }) => status === "ok") ? 0 : 3,
    };
  },
);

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
async function openCastle(context: Context, file: string, deadline = Infinity) {
  const loaded = { ...context, ...(await readBareSpec(context, file)) };
  const { min, max } = STORE_TIMEOUT_MS;
  const timeout = Math.min(max, Math.max(min, deadline * STOP_SHARES.lock));
  const { store, failure } = await openUrgentStore(loaded, SECRETS, timeout);
  return { castleContext: { ...loaded, urgentStore: store }, failure };
}

const TITLES = {
  "secret-store": "The secret store",
  "proxmox-token": "The Proxmox token",
  talosconfig: "The talosconfig",
  kubeconfig: "The kubeconfig",
} as const;

function toWarning({ name, status, reason, consequence, hint }: CredentialCheck): Warning {
  const finding = status === "unknown" ? "could not be tested" : `is ${status}`;
  return {
    message: `${TITLES[name]} ${finding}: ${reason}. ${consequence}`,
    ...(hint !== undefined && { hint }),
  };
}

/** @throws CastleError lifecycle/still-running */
function describeShutdown(castle: Castle, nodes: readonly NodeShutdown[]): ResultOf<"CastleStopped"> {
  assertAllOff(nodes);
  const physical = listNames(listPhysical(castle));
  const isConfirmed = nodes.every(
    ({ name, outcome }) => outcome !== "unconfirmed" || physical.includes(name),
  );
  const forced = listNames(nodes.filter(({ outcome }) => outcome === "forced off"));
  const notes = nodes.flatMap(({ name, reason }) => (reason === undefined ? [] : `${name}: ${reason}`));
  if (forced.length > 0)
    notes.push(
      `castle cut the power of ${forced.join(", ")}, which did not shut down in time. Recent writes may be lost`,
    );
  return {
    kind: "CastleStopped",
    data: { castle: castle.name, done: true, nodes },
    text: `Cluster ${castle.name} ${isConfirmed ? "is stopped" : "was shut down, but castle could not confirm that every machine is off"}${formatList(notes)}\nNext: castle start`,
    exit: forced.length === 0 ? 0 : 3,
  };
}
