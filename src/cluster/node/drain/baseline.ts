import { z } from "zod";
import type { Pod } from "../../../clients/kubernetes/model/pod.ts";
import type { Api } from "../../../clients/kubernetes/model/read.ts";
import { PROXMOX_DRIVER } from "../../volumes/foreign.ts";
import { STORAGE_CLASS } from "../../../manifests/platform/storage/layout.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { storesCephData } from "./ceph.ts";
import { listPinnedVolumes, type Placement, runsOn } from "./placement.ts";
import { readReadiness } from "./readiness.ts";
import type { Castle, UpgradeCheck } from "../../../spec/castle.ts";

/** What was ready before nodes were taken down. It is stored during a maintenance. */
export const baselineShape = z.object({
  nodes: z.array(z.string()).readonly(),
  /** Whether the nodes keep their disks, get new machines, or leave for good. */
  absence: z.enum(["restart", "maintenance", "replacement", "removal"]),
  items: z.array(
    z.object({
      id: z.string(),
      ready: z.number(),
      /** How many of those lose their data with the nodes. */
      lost: z.number(),
      /** The node of each ready pod. */
      places: z.array(z.string()),
      ceph: z.object({ checks: z.array(z.string()).readonly(), isWatched: z.boolean() }).optional(),
    }),
  ),
});
export type Baseline = z.infer<typeof baselineShape>;
export type Absence = Baseline["absence"];

export function losesDisks(absence: Absence): boolean {
  return absence === "replacement" || absence === "removal";
}

/** None for a removal, because a check may expect the very node that leaves. */
export function selectChecks({ upgrade }: Castle, absence: Absence): readonly UpgradeCheck[] {
  return absence === "removal" ? [] : (upgrade?.checks ?? []);
}

/** Milliseconds after which a status of Ceph shows that Rook does not update it. By default, it does so every minute. */
const CEPH_STATUS_AGE_MS = 300_000;

/** @throws CastleError kubernetes/… */
export async function recordBaseline(
  { castle, signal, now }: Pick<CastleRun, "castle" | "signal" | "now">,
  api: Api,
  placement: Placement,
  { nodes, absence }: Omit<Baseline, "items">,
): Promise<Baseline> {
  const checks = selectChecks(castle, absence);
  const found = await readReadiness(api, { pods: placement.pods, checks, signal });
  const others = placement.nodes.filter(({ metadata }) => !nodes.includes(metadata.name));
  const hasLocalData = (pod: Pod) =>
    storesCephData(pod) ||
    listPinnedVolumes(pod, placement.volumes, others).some(
      ({ spec }) => spec.storageClassName !== STORAGE_CLASS && spec.csi?.driver !== PROXMOX_DRIVER,
    );
  const items = found.map(({ id, ready, pods = [], ceph }): Baseline["items"][number] => {
    const places = pods.map(({ spec }) => spec.nodeName ?? "");
    const lost = losesDisks(absence)
      ? pods.filter((pod) => runsOn(pod, nodes) && hasLocalData(pod)).length
      : 0;
    if (ceph === undefined)
      return { id, ready: ready - pods.filter((pod) => isCrashing(pod, now())).length, lost, places };
    const isWatched = now().getTime() - Date.parse(ceph.checkedAt ?? "") < CEPH_STATUS_AGE_MS;
    return { id, ready, lost, places, ceph: { checks: ceph.checks, isWatched } };
  });
  return { nodes, absence, items: items.filter(({ ready }) => ready > 0) };
}

/** Milliseconds without a crash after which the kubelet, too, considers a container stable. */
const STABLE_RUN_MS = 600_000;

/** A pod in a crash loop is ready now and then. The reason is Unknown for a container that ended with its node. */
function isCrashing({ status }: Pod, now: Date): boolean {
  return status.containerStatuses.some(
    ({ restartCount, lastState: { terminated } }) =>
      restartCount > 1 &&
      terminated?.reason !== "Unknown" &&
      now.getTime() - Date.parse(terminated?.startedAt ?? "") < STABLE_RUN_MS,
  );
}
