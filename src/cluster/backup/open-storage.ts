import { readReplaceableRecord } from "../../clients/secrets/record.ts";
import { type SshKeys, sshKeysShape } from "../../formats/secrets/backup-access.ts";
import type { BackupStorage } from "../../clients/storage/storage.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import type { CastleContext, HostContext } from "../context/context.ts";
import { loadUserIdentity, openSecretStore } from "../secrets/secret-store.ts";
import { type LocationOptions, openLocation, openPlace } from "./location/open-location.ts";
import { addStoredAccess } from "./location/access.ts";

/** Milliseconds for each request of a command that only looks, and must not take long. */
export const LOOK_DEADLINE_MS = 4_000;

/**
 * Opens the given place, else that of the spec, else the default one, with the keys in the secret store.
 * @param deadline milliseconds for each request; without one, a busy server gets a minute
 * @throws CastleError backup/place
 */
export function openBackupStorage(context: CastleContext, place?: string, deadline?: number): BackupStorage {
  return openLocation(context, place, withStoredKeys(context, deadline));
}

/** As `addStoredAccess`, with the store that the command uses. */
export function withStoredAccess(context: CastleContext): Promise<CastleContext> {
  return addStoredAccess(context, context.urgentStore ?? openSecretStore(context));
}

/** As `openBackupStorage`, for a command that may have no spec. @throws CastleError backup/place */
export function openStorageAt(
  context: HostContext,
  place: string,
  folder: string,
  deadline?: number,
): BackupStorage {
  return openPlace(context, place, folder, withStoredKeys(context, deadline));
}

function withStoredKeys(context: HostContext, deadline: number | undefined): LocationOptions {
  return { deadline, readSshKeys: () => readStoredSshKeys(context).catch(ignoreFailure) };
}

async function readStoredSshKeys(context: HostContext | CastleContext): Promise<SshKeys | undefined> {
  if (!("castle" in context)) return undefined;
  // With an argument, it creates no identity.
  await loadUserIdentity(context, "The secret store");
  return readReplaceableRecord(context.urgentStore ?? openSecretStore(context), "backup-ssh", sshKeysShape);
}
