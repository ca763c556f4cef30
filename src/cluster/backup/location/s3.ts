import { CastleError } from "../../../support/errors/castle-error.ts";
import { Secret } from "../../../support/secret.ts";
import { createS3Storage, parseS3Address } from "../../../clients/storage/s3/s3.ts";
import type { BackupStorage } from "../../../clients/storage/storage.ts";
import type { HostContext } from "../../context/context.ts";

/** With the server and the key that the environment names. @throws CastleError backup/place */
export function openS3Storage(
  { env, now, signal }: HostContext,
  place: string,
  deadline?: number,
): BackupStorage {
  const region = readVariable(env, "AWS_REGION") ?? readVariable(env, "AWS_DEFAULT_REGION") ?? "us-east-1";
  const endpoint =
    readVariable(env, "AWS_ENDPOINT_URL_S3") ??
    readVariable(env, "AWS_ENDPOINT_URL") ??
    `https://s3.${region}.amazonaws.com`;
  if (!/^https?:$/.test(URL.parse(endpoint)?.protocol ?? "")) {
    throw new CastleError("backup/place", {
      message: "The S3 endpoint in AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL is not an HTTP or HTTPS URL",
      hint: "include the scheme, as in https://s3.example.org",
    });
  }
  const token = readVariable(env, "AWS_SESSION_TOKEN");
  return createS3Storage({
    ...parseS3Address(place),
    endpoint: endpoint.replace(/\/+$/, ""),
    authorityFile: readVariable(env, "NODE_EXTRA_CA_CERTS"),
    credentials: {
      accessKey: requireVariable(env, "AWS_ACCESS_KEY_ID"),
      secretKey: new Secret(requireVariable(env, "AWS_SECRET_ACCESS_KEY")),
      sessionToken: token === undefined ? undefined : new Secret(token),
      region,
    },
    now,
    signal,
    deadline,
  });
}

function readVariable(env: HostContext["env"], name: string): string | undefined {
  const value = env[name]?.trim();
  return value === "" ? undefined : value;
}

function requireVariable(env: HostContext["env"], name: string): string {
  const value = readVariable(env, name);
  if (value !== undefined) return value;
  throw new CastleError("backup/place", {
    message: `${name} is not set: backups in S3 need an access key`,
    hint: "export AWS_ACCESS_KEY_ID=… AWS_SECRET_ACCESS_KEY=…, and AWS_ENDPOINT_URL_S3=https://… for your own server",
    details: { lacksKey: true },
  });
}
