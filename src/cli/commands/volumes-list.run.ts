import { describeProtection } from "../../cluster/volumes/claim-text.ts";
import { reportVolumes } from "../../features/volumes/volume-report.ts";
import { formatBytes } from "../../support/format.ts";
import { createResult } from "../create-result.ts";
import type { DocumentData } from "../documents.ts";
import { createClusterCommand } from "../cluster-command.ts";
import { formatWarnings } from "../output.ts";
import { formatTable } from "../table.ts";

type Listing = DocumentData<"CastleVolumes">;
type Row = Listing["volumes"][number];

export const showVolumes = createClusterCommand(async (context) => {
  const { hasFindings, ...report } = await reportVolumes(context);
  const data = { castle: context.castle.name, ...report };
  const text = [formatListing(data, context.now()), ...formatWarnings(data.warnings)].join("\n");
  return createResult({ kind: "CastleVolumes", data, text, exit: hasFindings ? 3 : 0 });
});

function formatProtection({ protection, reason, ...row }: Row, now: Date): string {
  if (protection === undefined) return "-";
  // A warning below the table has this reason.
  return describeProtection(
    { ...row, protection, reason: protection === "unprotected" ? undefined : reason },
    now,
  );
}

function formatListing({ castle, volumes, hostFolders, disks }: Listing, now: Date): string {
  const rows = volumes.map((row) => [
    row.claim,
    row.node ?? "-",
    row.state.replace("-", " "),
    row.bytes === undefined ? "-" : formatBytes(row.bytes),
    row.requested ?? "-",
    row.storageClass || "-",
    formatProtection(row, now),
  ]);
  const folderRows = hostFolders.map(({ workload, node = "-", path, excluded }) => [
    workload,
    node,
    path,
    excluded ? "excluded" : "not protected",
  ]);
  return [
    rows.length === 0
      ? `Cluster ${castle} has no volumes. Add one: castle app add NAME --image REF --volume PATH:SIZE`
      : formatTable([["CLAIM", "NODE", "STATE", "USED", "REQUESTED", "CLASS", "BACKUP"], ...rows]),
    "",
    ...(folderRows.length === 0
      ? []
      : [formatTable([["WORKLOAD", "NODE", "HOSTPATH", "BACKUP"], ...folderRows]), ""]),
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
