import { readFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { describeUsualPlace } from "../location/folder.ts";
import { type CastleContext, resolvePaths } from "../../context/context.ts";
import { loadUserIdentity, openSecretStore } from "../../secrets/secret-store.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { listRecorded } from "./protection.ts";
import { castleHome } from "../../infrastructure/home.ts";
import { homeOf } from "../../../formats/home/paths.ts";
import { deriveRecipient } from "../../../clients/secrets/age.ts";
import { splitKeys } from "../../../clients/secrets/former-keys.ts";
import { getLab } from "../../../spec/lab.ts";
import { writeFileAtomic } from "../../../support/write-file.ts";

/**
 * What the user needs if this machine is lost. It is empty if it has been shown, and for a lab without backups.
 * @param written the location of a backup that has just been taken. The first one shows the list again.
 */
export async function takeRecoveryList(context: CastleContext, written?: string): Promise<readonly string[]> {
  const { castle, folder, path } = context;
  const { backup, files, name, secrets } = castle;
  if (getLab(castle) !== undefined && backup.isSelectionOnly === true && written === undefined) return [];
  const items = [
    ...(await listIdentities(context)),
    `${basename(path)}${(files?.size ?? 0) > 0 ? " and the files that it refers to" : ""}`,
    secrets?.kind === "infisical"
      ? "the client ID and secret for Infisical"
      : `${name}.secrets.age, which is safe to commit`,
  ];
  const usual = describeBackups(describeUsualPlace(context));
  const shown = join(
    homeOf(folder, name).folder,
    written === undefined ? "recovery.txt" : "recovery-backup.txt",
  );
  // With the usual location, because --to may name another one each time.
  const text = `${[...items, usual].join("\n")}\n`;
  if ((await readFile(shown, "utf8").catch(() => "")) === text) return [];
  // Best effort: a read-only checkout must not fail a backup that has been written.
  await castleHome(folder, name)
    .then(() => writeFileAtomic(shown, text))
    .catch(() => undefined);
  return [...items, written === undefined ? usual : describeBackups(written)];
}

export function formatRecoveryList(items: readonly string[]): readonly string[] {
  if (items.length === 0) return [];
  return [
    "To recover if this machine is lost, keep these in another place:",
    ...items.map((item) => `  - ${item}`),
  ];
}

function describeBackups(place: string): string {
  if (place.startsWith("sftp://"))
    return `your own SSH key for ${place}, because castle's is inside the backups`;
  return place.startsWith("s3://")
    ? `the endpoint and an access key for ${place}`
    : `the backups in ${place}`;
}

/** With Infisical, a new computer generates an identity for its copy of the secrets. That one opens no backup. */
async function listIdentities(context: CastleContext): Promise<readonly string[]> {
  const { castle, env } = context;
  const where =
    env["CASTLE_AGE_IDENTITY"] === undefined ? resolvePaths(context).identity : "CASTLE_AGE_IDENTITY";
  const recorded = (await listRecorded(openSecretStore(context, () => undefined)).catch(ignoreFailure)) ?? [];
  const own = await Promise.all(splitKeys(await loadUserIdentity(context)).map(deriveRecipient));
  const needed = castle.secrets?.kind === "infisical" ? own.find((one) => recorded.includes(one)) : own[0];
  const others = recorded.filter((one) => !own.includes(one));
  if (needed === undefined) {
    return others.length === 0
      ? [
          `the age identity of the computer that took the backups; castle has no record that the one in ${where} opens them`,
        ]
      : others.map(
          (one) =>
            `the age identity with the public key ${one}: it opens the backups, and the one in ${where} cannot replace it`,
        );
  }
  return [
    `the age identity in ${where} (public key ${needed}): ${others.length === 0 ? "nothing else" : "it"} decrypts the secrets and backups`,
    ...others.map(
      (one) => `the age identity with the public key ${one}: earlier backups may open only with it`,
    ),
  ];
}
