import { REGISTRY } from "../../../clients/etcd/history.ts";
import { decryptBackup, findBackup, findBackupFile } from "../../../cluster/backup/find-backups.ts";
import type { CastleContext } from "../../../cluster/context/context.ts";
import { formatSudo } from "../../../cluster/hypervisor/lab.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { runStep } from "../../../support/journal/step.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { parseHistory } from "../../../cluster/backup/take/read-etcd.ts";
import { reportTwin } from "../../rehearsal/run-twin.ts";
import { planTwin, type Twin, withTwin } from "../../rehearsal/twin.ts";
import { reviewAdmission } from "./admission.ts";
import { blockUnversionedCharts, type ChartPackager, packTree, type ServedTree } from "./artifacts.ts";
import { detachPods, holdTwin, shrinkToOneNode } from "./hold-twin.ts";
import { TwinImages } from "./images.ts";
import { isFluxObject } from "./owners.ts";
import { type AffectedCluster, planScope, type Scope, selectCluster } from "./scope.ts";
import { withTwinServers } from "./servers.ts";
import { TwinSources } from "./sources.ts";
import { Stage, type StageOptions } from "./stage.ts";
import { readStoredCluster, type StoredCluster } from "./stored-cluster.ts";
import { judgeRehearsal } from "./verdict.ts";
import type { ChangeRehearsal } from "../documents.ts";

interface ChangeOptions {
  /** The roots of both trees. */
  readonly trees: { readonly before: string; readonly after: string };
  readonly clusters: readonly AffectedCluster[];
  readonly charts: ChartPackager;
  /** Further namespaces that run with their data. */
  readonly namespaces: readonly string[];
  /** A name or a file; by default the newest. */
  readonly backup?: string | undefined;
  readonly from?: string | undefined;
  /** Milliseconds. */
  readonly timeout?: number | undefined;
  readonly installTools: boolean;
}

/**
 * Applies the base, the change, and the base again to a twin of a stored backup. It does not contact the cluster.
 * @throws CastleError diff/not-rehearsable, lab/…, backup/…, parts/…
 */
export async function rehearseChange(
  context: CastleContext,
  options: ChangeOptions,
): Promise<ChangeRehearsal | { readonly skipped: string }> {
  const { trees, clusters, charts, namespaces, timeout, installTools } = options;
  if (clusters.every(({ affected }) => affected.length === 0))
    return { skipped: "The change affects no application." };
  assertRehearsable(context, clusters);
  const { backup, location, stored } = await openBackup(context, options);
  const cluster = stored.flux === undefined ? undefined : selectCluster(clusters, stored);
  if (cluster === undefined) {
    throw new CastleError("diff/not-rehearsable", {
      message: `The backup ${location.name} has no Flux that applies a folder of this repository`,
      hint: "select the cluster's castle.yaml with -f, or create a newer backup with castle backup",
    });
  }
  if (cluster.affected.length === 0)
    return { skipped: `The change affects no application of cluster ${context.castle.name}.` };
  const scope = planScope(cluster, stored, namespaces);
  const origin = { name: location.name, taken: backup.manifest.taken };
  if (!cluster.affected.some((name) => scope.active.has(name))) {
    const stage = { outcome: "untested", failures: [] } as const;
    return {
      backup: origin,
      namespaces: [],
      passed: [],
      untested: scope.untested,
      change: stage,
      revert: stage,
    };
  }
  const own = { ...context, castle: shrinkToOneNode(context.castle), report: reportTwin(context.report) };
  const plan = await planTwin(own, {
    backup,
    storage: location.storage,
    volumes: [...scope.running].map((namespace) => `${namespace}/*`),
    runs: (namespace) =>
      scope.running.has(namespace) || scope.system.has(namespace) || namespace === scope.flux,
    hint: "rehearse a change to fewer applications",
  });
  const before = await packTree(trees.before, cluster.before, scope.active, charts);
  const after = blockUnversionedCharts(
    before,
    await packTree(trees.after, cluster.after, scope.active, charts),
  );
  const { result } = await runStep(
    context.report,
    { id: "rehearsal", title: "Rehearsal on a twin in a lab" },
    async () => {
      const result = await withTwin(
        own,
        plan,
        { command: "diff --rehearse", timeout, installTools },
        (twin) => runStages(twin, { scope, stored, before, after }),
      );
      return { result, detail: result.change.outcome, incomplete: result.change.outcome !== "passed" };
    },
  );
  return { backup: origin, ...result };
}

function assertRehearsable(context: CastleContext, clusters: readonly AffectedCluster[]): void {
  const owners = clusters.flatMap(({ before, after, affected }) =>
    [...before, ...after].filter(({ name }) => affected.includes(name)),
  );
  if (!owners.some(({ manifest }) => isFluxObject(manifest))) {
    throw new CastleError("diff/not-rehearsable", {
      message: `Only what Flux applies can be rehearsed, but the change affects ${owners[0]?.name}`,
      hint: "run castle diff without --rehearse",
    });
  }
  if (context.uid === 0) return;
  throw new CastleError("lab/not-root", {
    message: "A rehearsal runs a twin of the cluster in a lab, which requires root on Linux",
    hint: `omit --rehearse, or run: ${formatSudo(context)}`,
  });
}

async function openBackup(
  context: CastleContext,
  { backup: name = "newest", from, namespaces }: ChangeOptions,
) {
  const location = (await findBackupFile(context, name)) ?? (await findBackup(context, name, from));
  const backup = await decryptBackup(context, location);
  const keys = parseHistory(backup.snapshot, location.name).keysAt();
  const unknown = namespaces.find((namespace) => !keys.has(`${REGISTRY}namespaces/${namespace}`));
  if (unknown === undefined) return { location, backup, stored: readStoredCluster(keys) };
  throw new CastleError("command/usage", {
    message: `The backup ${location.name} has no namespace ${unknown}`,
    hint: "correct --with-namespace, or create a newer backup with castle backup",
  });
}

function runStages(
  { run, snapshot, start, supply, listUntestable }: Twin,
  {
    scope,
    stored,
    before,
    after,
  }: { scope: Scope; stored: StoredCluster; before: ServedTree; after: ServedTree },
) {
  const released = new Set<string>();
  const review = (request: unknown) => reviewAdmission(request, scope, released);
  return withTwinServers(run, review, async (servers) => {
    const hold = (api: KubernetesApi) => holdTwin(run, api, { scope, stored, servers });
    const recovery = {
      hold,
      openCopies: async () => undefined,
      selectWaiting: async () => [],
      planHolds: async () => undefined,
      findCopy: async () => undefined,
      results: [],
      checked: new Set<string>(),
      failures: [],
    };
    const api = await start({ snapshot: detachPods(snapshot), isRestore: true, recovery });
    const twin = {
      ...run,
      api,
      scope,
      released,
      listUntestable,
      sources: new TwinSources(api, servers.serve),
      images: new TwinImages(supply),
      claims: stored.claims,
      secrets: new Set([...before.owners, ...after.owners].flatMap(({ release }) => release?.secrets ?? [])),
    };
    const runStage = (title: string, stage: StageOptions) =>
      runStep(run.report, { id: stage.id, title }, async () => {
        const result = await new Stage(twin, stage).run();
        const { size } = result.checks;
        const working = [...result.checks.values()].filter(({ state }) => state === "ok").length;
        return { ...result, detail: `${working} of ${size} checks pass`, incomplete: working < size };
      });
    const base = await runStage("Base applied", { id: "base", tree: before, previous: before });
    const change = await runStage("Change applied", {
      id: "change",
      tree: after,
      previous: before,
      base: base.checks,
    });
    const revert = await runStage("Change reverted", {
      id: "revert",
      tree: before,
      previous: after,
      base: base.checks,
    });
    return judgeRehearsal(scope, { base, change, revert });
  });
}
