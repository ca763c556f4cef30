import { z } from "zod";
import type { SecretStore } from "../../../clients/secrets/store.ts";
import { readReplaceableRecord } from "../../../clients/secrets/record.ts";
import { sshKeysShape } from "../../../clients/storage/sftp/keys.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { CastleContext, HostContext } from "../../context/context.ts";

export const accessShape = z.object({
  endpoint: z.string(),
  region: z.string(),
  accessKey: z.string(),
  secretKey: z.string(),
  /** PEM of a private certificate authority. */
  authority: z.string().optional(),
});

/** The S3 server and its key, as the secret `backup-credentials` has them. */
export type S3Access = z.infer<typeof accessShape>;

/** `endpoint` is sftp://USER@HOST:PORT. */
export const sftpAccessShape = sshKeysShape.extend({ endpoint: z.string() });
export type SftpAccess = z.infer<typeof sftpAccessShape>;
export type ScheduleAccess = S3Access | SftpAccess;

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
