import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { mayBeUnread } from "../../cluster/backup/files/newest-backups.ts";
import type { HostContext } from "../../cluster/context/context.ts";
import type { Trees } from "./trees.ts";
import { runStep } from "../../support/journal/step.ts";
import { matchesPattern } from "../../support/pattern.ts";
import { findClaimState, type Subject } from "../../cluster/backup/volumes/claim-states.ts";
import type { AccessFiles, LiveCluster } from "./live-cluster.ts";
import type { ClaimState } from "../../cluster/volumes/documents.ts";
import type { DataChange, DiffReport } from "./documents.ts";

export interface ClusterAccess extends AccessFiles {
  readonly offline: boolean;
  readonly rehearse: boolean;
}

const UNREADABLE = "the cluster could not be read";

interface LiveClaim extends ClaimState {
  readonly reclaimPolicy?: string | undefined;
}

export interface LiveDataChange extends DataChange {
  readonly volumes: readonly LiveClaim[];
}

/** The report's data with its volumes, and the deleted namespaces whose claims only the cluster knows. */
export async function addLiveData(
  context: HostContext,
  trees: Pick<Trees, "findTrusted">,
  access: ClusterAccess,
  { data, unrendered }: DiffReport,
): Promise<readonly LiveDataChange[]> {
  const suspects = unrendered.flatMap(({ object, place, cluster, isAffected }): DataChange | [] => {
    const namespace = /^Namespace (.+)/.exec(object)?.[1];
    if (
      namespace === undefined ||
      isAffected ||
      data.some((one) => one.object === object && one.cluster === cluster)
    )
      return [];
    return {
      object,
      place,
      cluster,
      fate: "deleted",
      claims: [{ namespace }],
      reason: "Kubernetes deletes its claims with it, including those that are not in the repository.",
      steps: [
        "Keep the Namespace in the repository until you have moved its claims, or no longer need them.",
      ],
    };
  });
  const all = await addVolumes(context, trees, access, [...data, ...suspects]);
  const listed = new Set(
    all.slice(0, data.length).flatMap(({ volumes }) => volumes.map(({ claim }) => claim)),
  );
  const mayBeLost = ({ claim, reclaimPolicy, reason }: LiveClaim) =>
    reason === UNREADABLE || (reclaimPolicy !== undefined && !listed.has(claim));
  return all
    .filter(({ volumes }, index) => index < data.length || volumes.some(mayBeLost))
    .map(checkRetention);
}

/** A volume keeps the policy that its class had when it was created. */
function checkRetention<Entry extends DataChange & { readonly volumes: readonly LiveClaim[] }>(
  entry: Entry,
): Entry {
  const retainer = /StorageClass (?!castle )\S+ keeps the files\./;
  if (
    entry.fate !== "kept" ||
    !retainer.test(entry.reason) ||
    !entry.volumes.some(({ reclaimPolicy }) => reclaimPolicy === "Delete")
  )
    return entry;
  return {
    ...entry,
    fate: "deleted",
    reason: entry.reason.replace(retainer, "Unlike its class, its volume has the reclaim policy Delete."),
    steps: ["Set `persistentVolumeReclaimPolicy: Retain` on its volume in the cluster first."],
  };
}

/** Adds the state of each entry's claims. Whatever cannot be read is unknown. */
export async function addVolumes<Entry extends DataChange>(
  context: HostContext,
  trees: Pick<Trees, "findTrusted">,
  access: ClusterAccess,
  data: readonly Entry[],
): Promise<readonly (Entry & { readonly volumes: readonly LiveClaim[] })[]> {
  const patterns = data.flatMap(listPatterns);
  const live = patterns.length > 0 ? await lookUp(context, trees, access, patterns) : {};
  return data.map((entry) => {
    const source = isSameCluster(entry, live) ? live : { reason: "it may be in another cluster" };
    const found = listPatterns(entry).flatMap((pattern) => findClaims(pattern, source));
    return { ...entry, volumes: [...new Map(found.map((one) => [one.claim, one])).values()] };
  });
}

function listPatterns({ claims }: DataChange): readonly string[] {
  return claims.map(({ namespace, name = "*" }) => `${namespace}/${name}`);
}

async function lookUp(
  context: HostContext,
  trees: Pick<Trees, "findTrusted">,
  access: ClusterAccess,
  patterns: readonly string[],
): Promise<LiveCluster> {
  if (access.rehearse || (access.offline && access.kubeconfig === undefined))
    return { reason: `--${access.rehearse ? "rehearse" : "offline"} does not contact the cluster` };
  if (access.kubeconfig === undefined && !existsSync(resolve(context.cwd, access.file)))
    return { reason: `no ${access.file} or --kubeconfig for cluster access` };
  const { queryCluster } = await import("./live-cluster.ts");
  return runStep(
    context.report,
    { id: "claims", title: "Looking up the claims and their backups" },
    async () => {
      const live = await queryCluster(context, trees, access, patterns);
      return {
        ...live,
        reason: UNREADABLE,
        incomplete: live.claims === undefined || live.backups === undefined,
      };
    },
  );
}

/** Clusters of one repository often have claims of the same name. */
function isSameCluster({ cluster }: DataChange, { claims, backups, names = [] }: LiveCluster): boolean {
  if (cluster === undefined || (claims ?? backups) === undefined) return true;
  return names.some((name) => `/${name}/`.includes(`/${cluster}/`) || cluster.endsWith(`/${name}`));
}

/** @param pattern NAMESPACE/NAME, with wildcards */
function findClaims(pattern: string, { claims, backups, reason }: LiveCluster): readonly LiveClaim[] {
  const bound = (claims ?? []).filter(({ claim }) => matchesPattern(claim, pattern));
  if (bound.length > 0) {
    return bound.map((one) => ({
      ...findState(one, backups),
      reclaimPolicy: one.object.spec.persistentVolumeReclaimPolicy,
    }));
  }
  const saved = (backups?.copies ?? [])
    .flatMap(({ claim, covers = [] }) => [claim, ...covers])
    .filter((claim) => matchesPattern(claim, pattern));
  const missing = claims === undefined ? reason : "the cluster has no such bound claim";
  return [
    ...[...new Set(saved)].map((claim) => findState({ claim, choice: "included" }, backups)),
    ...(saved.includes(pattern) ? [] : [{ claim: pattern, protection: "unknown", reason: missing } as const]),
  ];
}

function findState(subject: Subject, found: LiveCluster["backups"]): ClaimState {
  // Without the backups, the selection is unknown too.
  if (found === undefined) return findClaimState({ claim: subject.claim, choice: "included" }, undefined);
  const state = findClaimState(subject, found);
  return state.protection === "selected" &&
    state.backup === undefined &&
    mayBeUnread(found, subject.request?.metadata.creationTimestamp)
    ? { ...state, protection: "unknown", reason: "the older backups could not be read" }
    : state;
}
