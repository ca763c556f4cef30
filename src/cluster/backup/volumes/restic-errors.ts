import { z } from "zod";
import { FULL, FULL_HINT } from "../../../clients/storage/storage.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { parseJson } from "../../../support/json.ts";
import { areaPath } from "../../../manifests/platform/storage/layout.ts";
import {
  damagedRepositoryError,
  describeRepository,
  missingRepositoryError,
  type VolumeRepository,
  wrongKeyError,
} from "./repository.ts";

/** Source: restic's manual, "Exit codes". */
export const RESTIC_EXIT = { unreadFiles: 3, noRepository: 10, locked: 11, wrongKey: 12 } as const;

const DAMAGED =
  /ciphertext verification|invalid data returned|hash does not match|wrong data returned|not found in (?:repository|index)|(?<!bucket |provided )does not exist(?!, skipping)|is damaged|too short|repository contains errors|no matching ID|packs from index missing|index is not complete/i;
const BACKEND =
  /\b(?:Save|Load|Stat|List|Remove)\(|unable to open (?:config|repository)|create repository|client\.\w+Object/;
/** SFTP has only this general status for it, and restic can tell only if the whole disk is full. */
const SFTP_QUOTA = /Save\(.*SSH_FX_FAILURE/;
const LOCK =
  /by PID \d+ on (?<host>\S+) by .*?(?:\((?:(?<hours>\d+)h)?(?:(?<minutes>\d+)m)?[\d.]+s ago\)\s*)?storage ID (?<lock>[\da-f]{8})/s;

const messageShape = z.union([
  z.object({ message: z.string() }),
  z.object({ error: z.object({ message: z.string() }) }).transform(({ error }) => error),
]);

/** Translates a failure of restic. @param output its standard error, with or without --json */
export function resticError(
  repository: VolumeRepository,
  { exitCode, output }: { readonly exitCode: number | undefined; readonly output: string },
): CastleError {
  if (exitCode === RESTIC_EXIT.noRepository) return missingRepositoryError(repository);
  if (exitCode === RESTIC_EXIT.wrongKey) return wrongKeyError(repository);
  const lines = output
    .trim()
    .split("\n")
    .flatMap((line) => (messageShape.safeParse(parseJson(line)).data?.message ?? line).split("\n"));
  const findLine = (pattern: RegExp) => lines.findLast((line) => pattern.test(line));
  const where = describeRepository(repository);
  if (exitCode === RESTIC_EXIT.locked) {
    return new CastleError("backup/locked", {
      message: `${where} is in use: ${findLine(/already locked/) ?? "it is locked"}`,
      hint: "run the command again when that restic process has finished. It may belong to another cluster that shares this location. If it was killed, its lock expires after 30 minutes",
      details: { ...LOCK.exec(lines.join("\n"))?.groups },
    });
  }
  const unread =
    exitCode === RESTIC_EXIT.unreadFiles
      ? findLine(/\/var\/mnt\//)
      : findLine(/^(?:the folder .* is missing|it is not mounted)$/);
  if (unread !== undefined) {
    const message = `It cannot be read completely: ${unread.replaceAll(`${areaPath("volumes")}/`, "")}`;
    return new CastleError("command/failed", { message, hint: "fix the cause, then run the command again" });
  }
  const [damage, backend, full] = [DAMAGED, BACKEND, FULL].map(findLine);
  if (damage !== undefined) return damagedRepositoryError(repository, damage);
  if (backend !== undefined) {
    return new CastleError("backup/place", {
      message: `restic cannot use ${where}: ${backend.replace(/ returned error, retrying after \S+/, ":")}`,
      hint:
        FULL.test(backend) || SFTP_QUOTA.test(backend)
          ? FULL_HINT
          : "check that the server is running, accepts the key, has free space within its quota, and can be reached from the nodes; then run the command again",
    });
  }
  if (full !== undefined) {
    return new CastleError("command/disk-full", {
      message: `restic ran out of disk space: ${full}`,
      hint: "free up space (a data disk grows with storage.size and castle up), then run the command again",
    });
  }
  return new CastleError("command/failed", {
    message: `restic failed with exit code ${exitCode}: ${lines.slice(-4).join("; ")}`,
    hint: "fix the cause that restic names, then run the command again",
  });
}
