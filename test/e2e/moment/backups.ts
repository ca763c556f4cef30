import pMap from "p-map";
import { documents } from "../../../src/cli/documents.ts";
import type { HeldVolume } from "../../../src/formats/backup/contents.ts";
import type { CastleCommand } from "../castle-command.ts";
import { checkRestoredData } from "./restored-data.ts";
import { listClaims, readStatus, type Writer } from "./writers.ts";

export interface Backup {
  readonly name: string;
  readonly held: readonly HeldVolume[];
  /** Each writer's last acknowledged write before the backup began. */
  readonly acknowledged: ReadonlyMap<Writer, number>;
}

export async function readAcknowledged(castle: CastleCommand, writers: readonly Writer[]) {
  const read = async (writer: Writer) => [writer, (await readStatus(castle, writer)).acknowledged] as const;
  return new Map(await pMap(writers, read, { concurrency: 2 }));
}

/** @returns undefined if the output is not that of a backup */
export function parseBackup(stdout: string, acknowledged: Backup["acknowledged"]): Backup | undefined {
  const { data } = documents.CastleBackup.safeParse(JSON.parse(stdout));
  return data && { name: data.name, held: data.volumes?.held ?? [], acknowledged };
}

/** An incomplete backup is returned too; `findDamage` reports what it lacks. */
export async function takeBackup(
  castle: CastleCommand,
  writers: readonly Writer[],
  ...flags: string[]
): Promise<Backup> {
  const acknowledged = await readAcknowledged(castle, writers);
  const { stdout, stderr } = await castle.try("backup", ...flags, "-o", "json");
  const backup = parseBackup(stdout, acknowledged);
  if (backup === undefined) throw new Error(`castle backup failed:\n${stdout}\n${stderr}`);
  return backup;
}

/** What the backup has recorded for each of the writer's claims. */
export function listConsistency({ held }: Backup, writer: Writer) {
  return listClaims(writer).map((name) => held.find(({ claim }) => claim === name)?.consistency);
}

/** @returns a line for each writer whose data is missing, breaks its invariant, or lacks an acknowledged write */
export async function findDamage(
  castle: CastleCommand,
  backup: Backup,
  writers: readonly Writer[],
): Promise<string[]> {
  const describe = async (writer: Writer) => {
    const missing = listClaims(writer).filter((name) => backup.held.every(({ claim }) => claim !== name));
    if (missing.length > 0) return `the backup lacks ${missing.join(" and ")}`;
    const { lastWrite = -1, damage } = await checkRestoredData(castle, backup.name, writer);
    const acknowledged = backup.acknowledged.get(writer) ?? Number.POSITIVE_INFINITY;
    return damage ?? (lastWrite < acknowledged ? `it has ${lastWrite} of ${acknowledged} writes` : undefined);
  };
  const lines = await pMap(
    writers,
    async (writer) => {
      const damage = await describe(writer);
      return damage === undefined ? [] : [`${writer.name} in ${backup.name}: ${damage}`];
    },
    { concurrency: 2 },
  );
  return lines.flat();
}
