import type { StoredCopy } from "../../cluster/backup/files/copies.ts";
import { MIN_BYTES } from "../../cluster/backup/files/data-loss.ts";
import type { StoredBackup } from "../../cluster/backup/files/stored-backups.ts";
import { addStoredAccess, listWithinTimeout } from "../../cluster/context/backups.ts";
import { openSecretStore } from "../../cluster/context/secret-store.ts";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import { inspectVolumes } from "../../cluster/context/volumes.ts";
import { describeHold } from "../../features/doctor/checks/volumes.ts";
import type { PersistentVolumeClaim } from "../../clients/kubernetes/model/storage.ts";
import type { VolumeSelection } from "../../spec/castle.ts";
import { formatBytes } from "../../support/format.ts";
import { findClaimState } from "../../cluster/backup/volumes/claim-states.ts";
import { type ClaimState, describeProtection, SELECTION_HINT } from "../../cluster/volumes/claim-text.ts";
import { formatClaim, STORAGE_CLASS } from "../../manifests/platform/storage/layout.ts";
import { isSameClaim } from "../../cluster/volumes/names.ts";
import {
  type Overview,
  type Volume,
  listFolders,
  listVolumes,
} from "../../cluster/backup/volumes/overview.ts";
import { isExcluded, type SurveyedClaim, surveyClaims } from "../../cluster/backup/volumes/selection.ts";
import type { DocumentData } from "../documents.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { type Warning, createCommand, formatWarnings } from "../output.ts";
import { formatTable } from "../table.ts";

type Listing = DocumentData<"CastleVolumes">;
type Row = Listing["volumes"][number];

interface Sources {
  readonly overview: Overview;
  readonly surveyed: readonly SurveyedClaim[];
  readonly selection: VolumeSelection | undefined;
  /** Undefined if they cannot be listed. */
  readonly backups: readonly StoredBackup[] | undefined;
  readonly copies: readonly StoredCopy[];
}

const FORMER_FOLDER = "the claim now has a volume of another class, and backups now copy only that";

export const showVolumes = createCommand(async (context, { file }: FileFlags & OutputFlags) => {
  const castleContext = await loadCastle(context, file);
  const selection = castleContext.castle.backup?.volumes;
  const [{ overview, surveyed }, stored] = await Promise.all([
    inspectVolumes(castleContext, async ({ api, signal }, read) => ({
      overview: read,
      surveyed: await surveyClaims(api, selection, signal),
    })),
    addStoredAccess(castleContext, openSecretStore(castleContext)).then(listWithinTimeout),
  ]);
  const { backups, copies } = "silent" in stored ? { backups: undefined, copies: [] } : stored;
  const sources = { overview, surveyed, selection, backups, copies };
  const volumes = listVolumes(overview);
  const others = (overview.otherClaims ?? []).map((claim) => buildOtherRow(claim, sources));
  const rows = volumes
    .flatMap((volume) => buildRows(volume, sources))
    // A hold on a claim of another class is no second volume.
    .filter(({ claim, node }) => node !== undefined || others.every((other) => other.claim !== claim))
    .concat(others)
    .toSorted((one, other) => one.claim.localeCompare(other.claim));
  const problems = [
    ...overview.unreadable.map(({ error: { message, hint = "castle health" } }) => ({ message, hint })),
    ...volumes.flatMap((volume) => findProblem(volume) ?? []),
    ...rows.flatMap(({ finding }) => finding ?? []),
    ...others
      .filter(({ state }) => state === "missing")
      .map(({ claim }) => ({
        message: `${claim} has lost its PersistentVolume`,
        hint: `castle volumes restore ${claim}`,
      })),
  ];
  const warnings = [
    ...problems,
    ...rows
      .filter(({ protection }) => protection === "unprotected")
      .map(({ claim, node, reason }) =>
        reason === FORMER_FOLDER
          ? { message: `The former folder of ${claim} on ${node} is not protected: ${reason}` }
          : { message: `${claim} is not protected: ${reason}`, hint: SELECTION_HINT },
      ),
    ...("silent" in stored ? [{ message: `Cannot list the backups: ${stored.silent}` }] : []),
  ];
  const data = {
    castle: castleContext.castle.name,
    volumes: rows,
    disks: overview.disks.map(({ node, sizeBytes, freeBytes }) => ({ node, sizeBytes, freeBytes })),
    warnings,
  };
  const text = [formatListing(data, context.now()), ...formatWarnings(warnings)].join("\n");
  return { kind: "CastleVolumes", data, text, exit: problems.length > 0 ? 3 : 0 };
});

function buildRows(volume: Volume, { surveyed, selection, backups, copies }: Sources): readonly Row[] {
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
        copies,
      );
  const folders =
    volumes.length > 0 ? volumes : [listFolders(volume).at(-1) ?? { node: boundNode, bytes: undefined }];
  const { diskBytes = 0 } = copies.find(({ claim }) => claim === own.claim) ?? {};
  const isEmptied = (bytes = diskBytes) => diskBytes >= MIN_BYTES && bytes < diskBytes / 2;
  return folders.map(({ node, bytes }) => ({
    ...protection,
    ...(protection.protection === "backed-up" &&
      protection.finding === undefined &&
      isEmptied(bytes) && {
        reason: ["it has lost most of its data since", protection.reason ?? []].flat().join("; "),
      }),
    // A hold alone does not tell the class.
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
  { overview, surveyed, backups, copies }: Sources,
): Row {
  const claim = formatClaim(metadata);
  const bound = surveyed.find((one) => one.claim === claim);
  const pods = [
    ...new Set(overview.consumers.filter((one) => isSameClaim(one.claim, metadata)).map(({ pod }) => pod)),
  ];
  const findState = (): Row["state"] => {
    if (overview.holds.some((hold) => isSameClaim(hold.claim, metadata))) return "unfinished";
    if (bound === undefined) return status.phase === "Lost" ? "missing" : "pending";
    return pods.length > 0 ? "in-use" : "unused";
  };
  const earlier = findClaimState({ claim, choice: "included" }, backups, copies);
  return {
    claim,
    ...(bound === undefined ? earlier.backup && earlier : findClaimState(bound, backups, copies)),
    storageClass: spec.storageClassName ?? "",
    state: findState(),
    requested: spec.resources.requests.storage,
    pods,
  };
}

function findProblem({ claim, state, volumes, replaced, hold }: Volume): Warning | undefined {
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

function formatProtection({ protection, reason, ...row }: Row, now: Date): string {
  if (protection === undefined) return "-";
  // A warning below the table has this reason.
  return describeProtection(
    { ...row, protection, reason: protection === "unprotected" ? undefined : reason },
    now,
  );
}

function formatListing({ castle, volumes, disks }: Listing, now: Date): string {
  const rows = volumes.map((row) => [
    row.claim,
    row.node ?? "-",
    row.state.replace("-", " "),
    row.bytes === undefined ? "-" : formatBytes(row.bytes),
    row.requested ?? "-",
    row.storageClass || "-",
    formatProtection(row, now),
  ]);
  return [
    rows.length === 0
      ? `Cluster ${castle} has no volumes. Add one: castle app add NAME --image REF --volume PATH:SIZE`
      : formatTable([["CLAIM", "NODE", "STATE", "USED", "REQUESTED", "CLASS", "BACKUP"], ...rows]),
    "",
    ...disks.map(
      ({ node, sizeBytes, freeBytes }) =>
        `${node}: ${formatBytes(freeBytes)} of ${formatBytes(sizeBytes)} free`,
    ),
    ...(volumes.some(({ state }) => state === "no-claim")
      ? [
          "Data without a claim is kept for a future claim with the same name. To delete it: castle volumes delete NAME",
        ]
      : []),
  ].join("\n");
}
