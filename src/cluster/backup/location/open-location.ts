import { createFolderStorage } from "../../../clients/storage/folder.ts";
import { parseSftpAddress } from "../../../clients/storage/sftp/address.ts";
import type { SshKeys } from "../../../formats/secrets/backup-access.ts";
import { createSftpStorage } from "../../../clients/storage/sftp/sftp.ts";
import type { BackupStorage } from "../../../clients/storage/storage.ts";
import type { CastleContext, HostContext } from "../../context/context.ts";
import { assertAccepted, locateFolder, locateUsualFolder } from "./folder.ts";
import { openS3Storage } from "./s3.ts";

export interface LocationOptions {
  /** Milliseconds for each request; without one, a busy server gets a minute. */
  readonly deadline?: number | undefined;
  /** Reads castle's own keys for an SFTP server, if the context has none. */
  readonly readSshKeys?: () => Promise<SshKeys | undefined>;
}

/**
 * The given place, else that of the spec, else the default one.
 * @throws CastleError backup/place
 */
export function openLocation(
  context: CastleContext,
  place: string | undefined,
  options: LocationOptions = {},
): BackupStorage {
  const { castle, cwd, folder } = context;
  if (place !== undefined) return openPlace(context, place, cwd, options);
  const { path, problem, isRemote } = locateUsualFolder(context);
  if (isRemote === true) return openPlace(context, castle.backup.to ?? "", folder, options);
  // A mistake in castle.yaml stops only new backups.
  if (problem !== undefined) context.report({ type: "warning", ...problem });
  return createFolderStorage(path, options.deadline);
}

/**
 * @param folder a relative path starts here
 * @throws CastleError backup/place
 */
export function openPlace(
  context: HostContext,
  place: string,
  folder: string,
  { deadline, readSshKeys }: LocationOptions,
): BackupStorage {
  if (place.startsWith("s3://")) return openS3Storage(context, place, deadline);
  const found = locateFolder(context, place, folder);
  if (found.isRemote === true) {
    const address = parseSftpAddress(place);
    const login = async () => {
      const { readSftpLogin } = await import("./sftp-login.ts");
      return readSftpLogin(context, address, context.sshKeys ?? (await readSshKeys?.()));
    };
    return createSftpStorage({ address, login, signal: context.signal, deadline }, context.node);
  }
  assertAccepted(found);
  if (found.problem !== undefined) context.report({ type: "warning", ...found.problem });
  return createFolderStorage(found.path, deadline);
}
