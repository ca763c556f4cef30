import type { Warning } from "../../support/journal/warnings.ts";
import type { PersistentVolumeClaim } from "../../clients/kubernetes/model/storage.ts";
import { chooseCopy } from "../../cluster/backup/files/choose-copy.ts";
import { MIN_BYTES } from "../../cluster/backup/files/data-loss.ts";
import { findClaimState } from "../../cluster/backup/volumes/claim-states.ts";
import {
  listFolders,
  listVolumes,
  type Overview,
  type Volume,
} from "../../cluster/backup/volumes/overview.ts";
import { isExcluded, surveyClaims, type SurveyedClaim } from "../../cluster/backup/volumes/selection.ts";
import { readClusterLineage } from "../../cluster/backup/lineage/cluster-record.ts";
import { listWithinTimeout, type ReadBackups } from "../../cluster/backup/find-backups.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { inspectVolumes } from "../../cluster/backup/volumes/inspect-volumes.ts";
import { SELECTION_HINT } from "../../cluster/volumes/claim-text.ts";
import { listHostFolders, type NodeFolder } from "../../cluster/volumes/host-folders.ts";
import { isSameClaim } from "../../cluster/volumes/names.ts";
import { formatClaim, STORAGE_CLASS } from "../../manifests/platform/storage/layout.ts";
import type { VolumeSelection } from "../../spec/castle.ts";
import { describeHostFolder } from "../../cluster/examination/checks/volume-backups.ts";
import { describeHold } from "../../cluster/examination/checks/volume-holds.ts";
import type { ClaimState } from "../../cluster/volumes/documents.ts";
import type { VolumeRow } from "./documents.ts";

interface Sources {
  readonly overview: Overview;
  readonly surveyed: readonly SurveyedClaim[];
  readonly selection: VolumeSelection | undefined;
  /** Undefined if they cannot be listed. */
  readonly backups: ReadBackups | undefined;
}

const FORMER_FOLDER = "the claim now has a volume of another class, and backups now copy only that";

export interface VolumeReport {
  readonly volumes: readonly VolumeRow[];
  readonly hostFolders: readonly (NodeFolder & { readonly excluded: boolean; readonly workload: string })[];
  readonly disks: readonly {
    readonly node: string;
    readonly sizeBytes: number;
    readonly freeBytes: number;
  }[];
  readonly warnings: readonly Warning[];
  readonly hasFindings: boolean;
}

/**
 * Lists the claims of every storage class, and the data that has no claim, each with its state in the backups.
 * `hasFindings` is set if a volume needs repair, or its database's backup may be corrupt; a claim without a backup only gets a warning.
 */
export async function reportVolumes(context: CastleContext): Promise<VolumeReport> {
  const selection = context.castle.backup.volumes;
  const inspecting = inspectVolumes(context, async ({ api, signal }, read) => ({
    overview: read,
    surveyed: await surveyClaims(api, selection, signal),
    folders: await listHostFolders(api, selection, signal),
    lineage: await readClusterLineage(api, signal),
  }));
  const listing = listWithinTimeout(context, Infinity, { cluster: inspecting });
  const [{ overview, surveyed, folders }, stored] = await Promise.all([inspecting, listing]);
  const sources = { overview, surveyed, selection, backups: "unreachable" in stored ? undefined : stored };
  const volumes = listVolumes(overview);
  const others = (overview.otherClaims ?? []).map((claim) => buildOtherRow(claim, sources));
  const rows = volumes
    .flatMap((volume) => buildRows(volume, sources))
    // A claim of another class that has a hold is in both lists; show it once.
    .filter(({ claim, node }) => node !== undefined || others.every((other) => other.claim !== claim))
    .concat(others)
    .toSorted((one, other) => one.claim.localeCompare(other.claim));
  const findings = [
    ...overview.unreadable.map(({ error: { message, hint = "castle health" } }) => ({ message, hint })),
    ...volumes.flatMap((volume) => describeFinding(volume) ?? []),
    ...rows.flatMap(({ finding }) => finding ?? []),
    ...rows.flatMap(({ inconsistentDatabase }) => inconsistentDatabase ?? []),
    ...others
      .filter(({ state }) => state === "missing")
      .map(({ claim }) => ({
        message: `${claim} has lost its PersistentVolume`,
        hint: `castle volumes restore ${claim}`,
      })),
  ];
  const warnings: readonly Warning[] = [
    ...findings,
    ...rows
      .filter(({ protection }) => protection === "unprotected")
      .map(({ claim, node, reason }) =>
        reason === FORMER_FOLDER
          ? { message: `The former folder of ${claim} on ${node} is not protected: ${reason}` }
          : { message: `${claim} is not protected: ${reason}`, hint: SELECTION_HINT },
      ),
    ...folders
      .filter((folder) => !folder.isExcluded)
      .map(describeHostFolder)
      .map(({ object, message, fix }) => ({ message: `${object} ${message}`, hint: fix })),
    ...("unreachable" in stored ? [{ message: `Cannot list the backups: ${stored.unreachable}` }] : []),
  ];
  const disks = overview.disks.map(({ node, sizeBytes, freeBytes }) => ({ node, sizeBytes, freeBytes }));
  const hostFolders = folders.map(({ isExcluded: excluded, ...folder }) => ({ ...folder, excluded }));
  return { volumes: rows, hostFolders, disks, warnings, hasFindings: findings.length > 0 };
}

function buildRows(volume: Volume, { surveyed, selection, backups }: Sources): readonly VolumeRow[] {
  const { state, requested, pods, volumes, boundNode } = volume;
  const own = { claim: formatClaim(volume.claim), storageClass: STORAGE_CLASS };
  const bound = requested === undefined ? undefined : surveyed.find(({ claim }) => claim === own.claim);
  // The backups have one volume of each name.
  const isFormer =
    bound === undefined && surveyed.some((one) => one.claim === own.claim && one.choice === "included");
  const protection: ClaimState = isFormer
    ? { claim: own.claim, protection: "unprotected", reason: FORMER_FOLDER }
    : findClaimState(
        bound ?? { ...own, choice: isExcluded(own, selection) ? "excluded" : "included" },
        backups,
      );
  const folders =
    volumes.length > 0 ? volumes : [listFolders(volume).at(-1) ?? { node: boundNode, bytes: undefined }];
  const { diskBytes = 0 } = (backups && chooseCopy(backups.copies, backups.reader, own)?.current) ?? {};
  const isEmptied = (bytes = diskBytes) => diskBytes >= MIN_BYTES && bytes < diskBytes / 2;
  return folders.map(({ node, bytes }) => ({
    ...protection,
    ...(protection.protection === "backed-up" &&
      protection.finding === undefined &&
      isEmptied(bytes) && {
        reason: ["it has lost most of its data since", protection.reason ?? []].flat().join("; "),
      }),
    // If only a hold is left of the volume, its class is unknown.
    storageClass: (node ?? requested) === undefined ? undefined : STORAGE_CLASS,
    node,
    state,
    bytes,
    requested,
    pods,
  }));
}

/** A claim that is not bound has no data to protect, but a backup may have its earlier data. */
function buildOtherRow(
  { metadata, spec, status }: PersistentVolumeClaim,
  { overview, surveyed, backups }: Sources,
): VolumeRow {
  const claim = formatClaim(metadata);
  const bound = surveyed.find((one) => one.claim === claim);
  const pods = [
    ...new Set(overview.consumers.filter((one) => isSameClaim(one.claim, metadata)).map(({ pod }) => pod)),
  ];
  const findState = (): VolumeRow["state"] => {
    if (overview.holds.some((hold) => isSameClaim(hold.claim, metadata))) return "unfinished";
    if (bound === undefined) return status.phase === "Lost" ? "missing" : "pending";
    return pods.length > 0 ? "in-use" : "unused";
  };
  const earlier = findClaimState({ claim, choice: "included" }, backups);
  return {
    claim,
    ...(bound === undefined ? earlier.backup && earlier : findClaimState(bound, backups)),
    storageClass: spec.storageClassName ?? "",
    state: findState(),
    requested: spec.resources.requests.storage,
    pods,
  };
}

function describeFinding({ claim, state, volumes, replaced, hold }: Volume): Warning | undefined {
  const name = formatClaim(claim);
  const restore = `castle volumes restore ${name}`;
  if (volumes.length > 1) {
    return {
      message: `${name} has data on several nodes`,
      hint: `check which copy is current; castle volumes delete ${name} --node NODE deletes the other`,
    };
  }
  if (state === "missing") {
    return {
      message: `No disk has the data of ${name}`,
      hint: `${restore}; or, to start empty: castle volumes delete ${name}`,
    };
  }
  if (state !== "unfinished") return undefined;
  if (hold !== undefined) {
    const { object, message, fix } = describeHold(hold);
    return { message: `${object}: ${message}`, hint: fix };
  }
  const [data] = [...volumes, ...replaced];
  return {
    message: `A move or restore of ${name} has not finished`,
    hint:
      data === undefined
        ? restore
        : `run it again; or, to keep the data as it is: castle volumes move ${name} --to ${data.node}`,
  };
}
