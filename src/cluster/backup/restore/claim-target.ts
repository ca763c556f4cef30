import { formatClaim, volumePath } from "../../../manifests/platform/storage/layout.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { formatBytes } from "../../../support/format.ts";
import { type Mounted, runOnVolume, whileResponding } from "../volumes/claims/mounts.ts";
import { buildNewTimeline } from "../volumes/claims/new-timeline.ts";
import type { NestedFolder } from "../volumes/claims/overlap.ts";
import { BASE_BACKUP, type Copy, LIST_NESTED, PRELUDE } from "../volumes/claims/volume-content.ts";
import { escapePattern, type ResticCommand, runRestic } from "../volumes/restic.ts";
import type { VolumeAccess } from "../volumes/stop-workloads.ts";
import { buildRestoreArguments } from "./open-repository.ts";
import { parseHeldClaim } from "./place-volumes.ts";
import type { RestoreTarget } from "./restore-sequence.ts";

const PREPARE_DATABASE = `mkdir -p ".castle-incoming/$1/pgdata"; chmod $(stat -c %a .) ".castle-incoming/$1"`;
const FINISH_DATABASE = `chown -R "$2" ".castle-incoming/$1"; chmod 700 ".castle-incoming/$1/pgdata"`;

interface ClaimWrite {
  readonly copy: Copy;
  readonly hasData: boolean;
  /** These folders stay as they are. One that `isRestored` gets its own claim's copy afterward. */
  readonly nested: readonly (NestedFolder & { readonly isRestored: boolean })[];
  /** Is called before the old content is touched. */
  readonly onSwap: () => Promise<void>;
  /** For a claim of a CloudNativePG cluster: the timeline that it begins, unless its archive has that. */
  readonly chooseTimeline: () => Promise<number | undefined>;
}

/** Reaches a volume of any class through its mounted claim. The swap moves the entries of its top folder. */
export function createClaimTarget(access: VolumeAccess, mounted: Mounted, write: ClaimWrite): RestoreTarget {
  const { copy, hasData, nested, onSwap, chooseTimeline } = write;
  const { node, via } = mounted;
  const { repository, source } = copy;
  const claim = formatClaim(mounted.claim);
  const isDatabase = source?.method === "base-backup";
  const change = (script: string) =>
    runOnVolume(access, mounted, PRELUDE + script, [parseHeldClaim(copy).name, source?.user ?? ""]);
  const folders = nested.flatMap(({ folder, isRestored }) => [folder, String(isRestored)]);
  const recordKeptFolders = async () => {
    const lines =
      folders.length === 0 ? "" : await runOnVolume(access, mounted, PRELUDE + LIST_NESTED, folders);
    return lines.split("\n").filter(Boolean);
  };
  let timeline: number | undefined;
  let isStaged = false;
  return {
    claim,
    source: copy,
    node,
    hasData,
    swapsAlone: true,
    title: `${claim} written on ${node}`,
    detail: `${formatBytes(copy.bytes)} from ${copy.taken}`,
    stage: async (onProgress) => {
      timeline = await chooseTimeline();
      const transfer = buildTransfer(copy, mounted, await recordKeptFolders());
      if (isDatabase) await change(PREPARE_DATABASE);
      await whileResponding(access, mounted, (signal) =>
        runRestic(access.api, { ...transfer, repository, node, via, onProgress, signal }),
      ).catch((error: unknown) => {
        throw explainFailure(copy, error);
      });
      isStaged = true;
    },
    swap: async () => {
      // A pod may have written to a nested folder during the transfer.
      await recordKeptFolders();
      await onSwap();
      const steps = [
        isDatabase && FINISH_DATABASE,
        timeline !== undefined && `data=".castle-incoming/$1/pgdata"\n${buildNewTimeline(timeline)}`,
        'sync -f .; mv ".castle-incoming/$1" .castle-complete; settle',
      ];
      await change(steps.filter(Boolean).join("\n"));
    },
    discard: async (error) => {
      // `settle` would complete a swap that has begun, and would hang on a volume that does not respond.
      if (!isStaged && isFailure(error) && error.code !== "volume/unreachable") await change("settle");
    },
  };
}

/** @param kept the folders of other claims that stay, such as ./a/b; their copies would only be discarded */
function buildTransfer(
  copy: Copy,
  { via }: Mounted,
  kept: readonly string[],
): Pick<ResticCommand, "args" | "unpackTo"> {
  const { source, snapshot } = copy;
  const original = parseHeldClaim(copy);
  const incoming = `${via.bind.target}/.castle-incoming`;
  if (source?.method === "base-backup") {
    return {
      args: ["dump", "--no-lock", snapshot, `${volumePath(original)}/${BASE_BACKUP}`],
      unpackTo: `${incoming}/${original.name}/pgdata`,
    };
  }
  return {
    args: [
      ...buildRestoreArguments(copy, incoming),
      // restic removes the attributes that a snapshot lacks, which NFS refuses for its own.
      ...(source?.user === undefined ? ["--exclude-xattr=system.nfs4_*"] : []),
      ...kept.map((folder) => `--exclude=/${original.name}${escapePattern(folder.slice(1))}`),
    ],
  };
}

function explainFailure({ bytes, claim }: Copy, error: unknown): unknown {
  if (!isFailure(error) || error.code !== "command/disk-full") return error;
  return new CastleError("volume/disk-full", {
    message: `Its volume has no room for the backup (${formatBytes(bytes)}) next to its current data`,
    hint: `enlarge the claim, or restore into a new volume: castle volumes restore ${claim} --class CLASS`,
  });
}
