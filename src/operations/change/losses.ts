import type { CastleContext } from "../../context/context.ts";
import { collectProblems } from "../../context/preflight.ts";
import { ignoreFailure, isFailure } from "../../errors/failure.ts";
import type { CastleRun } from "../../lifecycle/castle-run.ts";
import { hasEffect, isDestructive, selectAffected, type Effect } from "../../lifecycle/effects.ts";
import { queryRunningCluster, withClusterAccess } from "../../lifecycle/infrastructure/cluster-access.ts";
import { findExtraDisks } from "../../lifecycle/infrastructure/data-disks.ts";
import type { ChangePlan } from "../../lifecycle/up/change-plan.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import { getAt } from "../../spec/config-tree.ts";
import { listUserPatches } from "../../spec/patch-translation.ts";
import { activeConfig } from "../../talos/active-config.ts";
import { splitDocuments } from "../../talos/config-text.ts";
import { hasUnknownLabels, locateVolumes, isLostWith, type LocatedVolume } from "../../volumes/locations.ts";
import type { ChangeReview } from "./review.ts";
import { mergeVolumeLists, recallVolumes } from "./volume-record.ts";

/** Milliseconds for a node that may be off to report its configuration. */
const CONFIG_TIMEOUT_MS = 2_000;

/** The volumes and disks that a plan's wipes and deletions destroy. */
export async function findLosses(
  context: CastleContext,
  run: CastleRun | undefined,
  plan: ChangePlan,
): Promise<ChangeReview> {
  const { castle } = run ?? context;
  const effects = plan.effects.filter(isDestructive);
  const deleted = plan.doomed ?? selectAffected(castle.nodes, effects, "delete-machine");
  const erased = [...deleted, ...selectAffected(castle.nodes, effects, "EPHEMERAL")].map(({ name }) => name);
  const disks =
    run === undefined || deleted.length === 0 ? Promise.resolve([]) : findExtraDisks(run, deleted);
  const [volumes, locked, refusals] = await Promise.all([
    findLostVolumes(context, run, plan, erased),
    findLockedVolumes(castle, run, selectAffected(castle.nodes, effects, "delete-machine", "STATE")),
    collectProblems(() => disks),
  ]);
  const lostDisks = (refusals.length > 0 ? [] : await disks).map(
    ({ volume, ...place }): Effect => ({ kind: "delete-disk", disk: volume, ...place }),
  );
  return {
    effects: [...volumes.effects, ...locked.effects, ...lostDisks],
    notes: [...volumes.notes, ...locked.notes],
    refusals,
  };
}

async function findLostVolumes(
  context: CastleContext,
  run: CastleRun | undefined,
  { effects, backupVolumes }: ChangePlan,
  erased: readonly string[],
): Promise<Omit<ChangeReview, "refusals">> {
  const { nodes } = (run ?? context).castle;
  const isTotal = hasEffect(effects, "delete-etcd") || nodes.every(({ name }) => erased.includes(name));
  const emptied = effects.flatMap((effect) => (effect.kind === "delete-data-disk" ? effect.node : []));
  if (erased.length + emptied.length === 0) return { effects: [], notes: [] };
  // If only data disks are left, there is no API to ask.
  const { live, problem } = await queryVolumes(erased.length > 0 ? run : undefined);
  const lists = live === undefined ? await recallVolumes(context, backupVolumes) : [];
  const volumes = (live ?? mergeVolumeLists(lists))
    .map((volume) => omitUnknownCopies(volume, nodes))
    .filter((volume) =>
      volume.place === "data-disk"
        ? isLostWith(volume, emptied)
        : volume.place === "nodes" && (isTotal || isLostWith(volume, erased)),
    );
  const lost = volumes.map(({ claim, volume }): Effect => ({ kind: "lose-volume", claim, volume }));
  const unlocated = isTotal
    ? []
    : volumes.flatMap((one) => (one.copies?.length === 1 && !hasUnknownLabels(one, erased) ? [] : one.claim));
  const notes =
    unlocated.length === 0
      ? []
      : [`It is unknown which nodes have the data of ${unlocated.join(", ")}, so it counts as lost.`];
  if (live !== undefined) return { effects: lost, notes };
  const origin =
    lists.length === 0
      ? "and no record or backup lists the persistent volumes, so they are unknown"
      : `so the persistent volumes are those in ${lists.map(({ source, at }) => `the ${source} of ${at}`).join(" and ")}`;
  return {
    effects: [...lost, { kind: "lose-unknown-volumes" }],
    notes: [`${problem}, ${origin}.`, ...notes],
  };
}

/** A cluster that this checkout cannot ask must not look dead to someone who is about to delete it. */
async function queryVolumes(run: CastleRun | undefined) {
  let problem = "The Kubernetes API does not respond";
  if (run === undefined) return { problem };
  const advice = "(castle secrets recover may fix that)";
  if ((await run.store.get("kubeconfig").catch(ignoreFailure)) === undefined)
    return { problem: `The cluster may be running, but the secret store has no kubeconfig ${advice}` };
  const live = await queryRunningCluster(run, (api, signal) =>
    locateVolumes(api, signal).catch((error: unknown) => {
      if (
        isFailure(error) &&
        (error.code === "kubernetes/refused" || error.details["hasOtherAuthority"] === true)
      )
        problem = `The Kubernetes API is running, but does not match the kubeconfig ${advice}`;
      throw error;
    }),
  ).catch(ignoreFailure);
  return { live, problem };
}

/** A copy does not survive on a node that has left the cluster. */
function omitUnknownCopies(volume: LocatedVolume, nodes: readonly CastleNode[]): LocatedVolume {
  if (volume.place !== "nodes") return volume;
  const copies = (volume.copies ?? [])
    .map((group) => group.filter((name) => nodes.some((node) => node.name === name)))
    .filter((group) => group.length > 0);
  return { ...volume, copies: copies.length === 0 ? undefined : copies };
}

/** Talos derives the key of such a volume from a salt in STATE, so its data is lost although its disk is not wiped. */
async function findLockedVolumes(
  castle: Castle,
  run: CastleRun | undefined,
  nodes: readonly CastleNode[],
): Promise<Omit<ChangeReview, "refusals">> {
  if (nodes.length === 0) return { effects: [], notes: [] };
  // castle.yaml may be older than what a node runs.
  const configs = run && (await readConfigs(run, nodes).catch(ignoreFailure));
  const effects = nodes.flatMap((node, index) => {
    const active = configs?.[index];
    const documents =
      active === undefined
        ? listUserPatches(castle, node).map(({ content }) => content)
        : splitDocuments(active);
    const names = new Set(
      documents.filter(isLockedToState).map((document) => String(getAt(document, "name"))),
    );
    return [...names].map((volume): Effect => ({ kind: "lose-user-volume", node: node.name, volume }));
  });
  const unread = nodes.flatMap(({ name }, index) => (configs?.[index] === undefined ? name : [])).join(", ");
  const note = `The configuration of ${unread} could not be read, so only the volumes with lockToState in castle.yaml are known.`;
  return { effects, notes: unread === "" ? [] : [note] };
}

function readConfigs(run: CastleRun, nodes: readonly CastleNode[]) {
  const settings = { signal: run.signal, deadline: CONFIG_TIMEOUT_MS };
  return withClusterAccess(run, ({ clients }) =>
    Promise.all(
      nodes.map(async (node) => activeConfig(await clients.trusted(node), settings).catch(ignoreFailure)),
    ),
  );
}

function isLockedToState(document: unknown): boolean {
  const keys = getAt(document, "encryption.keys");
  return (
    ["UserVolumeConfig", "RawVolumeConfig"].includes(String(getAt(document, "kind"))) &&
    Array.isArray(keys) &&
    keys.length > 0 &&
    keys.every((key) => getAt(key, "lockToState") === true)
  );
}
