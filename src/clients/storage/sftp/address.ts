import { withoutCredentials } from "../../../spec/problem.ts";
import { SFTP_ADDRESS } from "../../../spec/schema-backup.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";

export interface SftpAddress {
  /** Without a trailing slash. */
  readonly url: string;
  /** sftp://USER@HOST:PORT */
  readonly endpoint: string;
  readonly user: string;
  readonly host: string;
  readonly port: number;
  /** The server's name in a known_hosts file, such as nas.lan or [nas.lan]:2222. */
  readonly server: string;
  /** Absolute, or relative to the account's home folder. */
  readonly path: string;
}

/** sftp://USER@HOST[:PORT]/PATH, where /~/ stands for the home folder. @throws CastleError backup/place */
export function parseSftpAddress(text: string): SftpAddress {
  const { user, host: name, port: digits = "22", path = "/" } = SFTP_ADDRESS.exec(text)?.groups ?? {};
  const port = Number(digits);
  if (user === undefined || name === undefined || port > 65_535) {
    throw new CastleError("backup/place", {
      message: `${withoutCredentials(text)} is not a valid SFTP location`,
      hint: "write sftp://USER@HOST/PATH or sftp://USER@HOST:PORT/PATH, without a password",
    });
  }
  const host = name.replaceAll(/[[\]]/g, "").toLowerCase();
  const server = port === 22 ? host : `[${host}]:${port}`;
  const [url, endpoint] = [text.replace(/\/+$/, ""), `sftp://${user}@${name}:${port}`];
  return { url, endpoint, user, host, port, server, path: path.replace(/^\/~(?=\/|$)/, ".") };
}
