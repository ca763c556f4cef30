import { z } from "zod";
import type { SecretStore } from "../../../clients/secrets/store.ts";
import { readReplaceableRecord } from "../../../clients/secrets/record.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { CastleContext, HostContext } from "../../context/context.ts";
import { accessShape, sftpAccessShape, type ScheduleAccess } from "../../../formats/secrets/backup-access.ts";

/** Without it, castle asks for the key in the environment, and stores that. */
export function readStoredAccess(store: Pick<SecretStore, "get">): Promise<ScheduleAccess | undefined> {
  return readReplaceableRecord(store, "backup-credentials", z.union([accessShape, sftpAccessShape]));
}

/** Without a key in the environment, the backups are listed with that of the schedule. */
export async function addStoredAccess(
  context: CastleContext,
  store: Pick<SecretStore, "get">,
): Promise<CastleContext> {
  const { castle, env } = context;
  if (castle.backup.schedule === undefined || (env["AWS_ACCESS_KEY_ID"] ?? "") !== "") return context;
  const access = await readStoredAccess(store).catch(ignoreFailure);
  // An SFTP storage reads its keys from the store by itself.
  return access === undefined || "privateKey" in access ? context : addAccess(context, access);
}

export function addAccess<Context extends HostContext>(context: Context, access: ScheduleAccess): Context {
  if ("privateKey" in access) return { ...context, sshKeys: access };
  const variables = {
    AWS_ENDPOINT_URL_S3: access.endpoint,
    AWS_REGION: access.region,
    AWS_ACCESS_KEY_ID: access.accessKey,
    AWS_SECRET_ACCESS_KEY: access.secretKey,
    AWS_SESSION_TOKEN: undefined,
  };
  return { ...context, env: { ...context.env, ...variables } };
}
