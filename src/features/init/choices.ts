import { parseSpec } from "../../spec/parse.ts";
import { SFTP_ADDRESS } from "../../spec/schema-backup.ts";
import { type BackupChoices, isRemote, renderTemplate } from "../../spec/template.ts";
import { CastleError } from "../../support/errors/castle-error.ts";

/** Why this is no location for backups. It never quotes the text, which may contain a password. */
export function checkPlace(place: string): string | undefined {
  // castle.yaml takes "nas.lan:/backups" and "smb://nas/backups" for folders, and they would get no schedule.
  const isMistyped = /^[^/]+:/.test(place) && !place.startsWith("s3://") && !SFTP_ADDRESS.test(place);
  const parsed = parseSpec(renderTemplate("fortress", "lab", { place }), "castle.yaml");
  return isMistyped || /[\n\r]/.test(place) || "problems" in parsed
    ? "Expected sftp://USER@HOST/PATH without a password, s3://BUCKET/PREFIX, or a folder."
    : undefined;
}

/** @throws CastleError command/usage */
export function assertChoices({ place, receiver }: BackupChoices): void {
  const problem = place === undefined ? undefined : checkPlace(place);
  if (problem !== undefined) {
    throw new CastleError("command/usage", {
      message: `--backup-to is not a location for backups. ${problem}`,
      hint: "for example --backup-to sftp://castle@nas.lan/backups/fortress",
    });
  }
  if (receiver === undefined || isRemote(place)) return;
  throw new CastleError("command/usage", {
    message: "--notify reports scheduled backups, and the cluster can write those only to SFTP or S3",
    hint: "add --backup-to sftp://USER@HOST/PATH or --backup-to s3://BUCKET/PREFIX",
  });
}
