import type { StoredBackup } from "../../backup/stored-backups.ts";
import { addStoredAccess, listWithinTimeout } from "../../context/backups.ts";
import { openSecretStore } from "../../context/secret-store.ts";
import { loadCastle } from "../../context/spec-file.ts";
import { inspectVolumes } from "../../context/volumes.ts";
import { formatBytes } from "../../support/format.ts";
import { formatClaim } from "../../volumes/layout.ts";
import { type Volume, listFolders, listVolumes } from "../../volumes/overview.ts";
import type { DocumentData } from "../documents.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { type Warning, createCommand, formatWarnings } from "../output.ts";
import { formatTable } from "../table.ts";

type Listing = DocumentData<"CastleVolumes">;

export const showVolumes = createCommand(async (context, { file }: FileFlags & OutputFlags) => {
  const castleContext = await loadCastle(context, file);
  const [overview, stored] = await Promise.all([
    inspectVolumes(castleContext, async (_, read) => read),
    addStoredAccess(castleContext, openSecretStore(castleContext)).then(listWithinTimeout),
  ]);
  const volumes = listVolumes(overview);
  const problems = [
    ...overview.unreadable.map(({ error: { message, hint = "castle health" } }) => ({ message, hint })),
    ...volumes.flatMap((volume) => findProblem(volume) ?? []),
  ];
  const warnings =
    "silent" in stored ? [...problems, { message: `Cannot list the backups: ${stored.silent}` }] : problems;
  const data = {
    castle: castleContext.castle.name,
    volumes: volumes.flatMap((volume) => buildRows(volume, "silent" in stored ? [] : stored.backups)),
    disks: overview.disks.map(({ node, sizeBytes, freeBytes }) => ({ node, sizeBytes, freeBytes })),
    warnings,
  };
  const text = [
    formatListing(data, "silent" in stored ? "unknown" : "none"),
    ...formatWarnings(warnings),
  ].join("\n");
  return { kind: "CastleVolumes", data, text, exit: problems.length > 0 ? 3 : 0 };
});

function buildRows(volume: Volume, backups: readonly StoredBackup[]): Listing["volumes"] {
  const { state, requested, pods, volumes, boundNode } = volume;
  const claim = formatClaim(volume.claim);
  const newest = backups.find((one) => one.volumes?.held.some((held) => held.claim === claim));
  const backup = newest && { name: newest.name, taken: newest.taken.toISOString() };
  const folders =
    volumes.length > 0 ? volumes : [listFolders(volume).at(-1) ?? { node: boundNode, bytes: undefined }];
  return folders.map(({ node, bytes }) => ({ claim, node, state, bytes, requested, pods, backup }));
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
    return {
      message: `The pods of ${name} are stopped for a command that has not finished`,
      hint: hold.command,
    };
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

function formatListing({ castle, volumes, disks }: Listing, noBackup: string): string {
  const rows = volumes.map(({ claim, node = "-", state, bytes, requested = "-", backup }) => [
    claim,
    node,
    state.replace("-", " "),
    bytes === undefined ? "-" : formatBytes(bytes),
    requested,
    backup?.taken ?? noBackup,
  ]);
  return [
    rows.length === 0
      ? `Cluster ${castle} has no volumes. Add one: castle app add NAME --image REF --volume PATH:SIZE`
      : formatTable([["CLAIM", "NODE", "STATE", "USED", "REQUESTED", "NEWEST BACKUP"], ...rows]),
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
