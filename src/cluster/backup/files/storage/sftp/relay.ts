import type { Duplex } from "node:stream";
import type { ClientChannel } from "ssh2";
import { CastleError } from "../../../../../support/errors/castle-error.ts";
import type { SshConnection } from "./connection.ts";

/** Starts an SFTP session. Its end, as when the NAS stops the service, ends the connection. @throws CastleError backup/place */
export async function openSession<T extends NodeJS.EventEmitter>(
  { request, fail, close, ended }: SshConnection,
  open: (done: (error: Error | undefined, session: T) => void) => unknown,
): Promise<T> {
  const session = await request<T>(open).catch((error: Error) => {
    fail(`did not start SFTP for this account: ${error.message}`);
    throw error instanceof CastleError ? error : ended.reason;
  });
  return session.on("error", ({ message }: Error) => close(message)).on("end", close);
}

/** Passes restic's SFTP requests to the server, so restic needs neither `ssh` nor a key. */
export async function relayRequests(connection: SshConnection, restic: Duplex): Promise<void> {
  const { client, count } = connection;
  const session = await openSession<ClientChannel>(connection, (done) => client.subsys("sftp", done));
  restic.pipe(session, { end: false }).pipe(restic, { end: false });
  restic.on("data", countPackets(count, 1));
  session.on("data", countPackets(count, -1)).stderr.resume();
}

/** A packet starts with its length in 4 bytes, and each request gets one response. */
export function countPackets(count: SshConnection["count"], change: 1 | -1): (chunk: Buffer) => void {
  let [headerBytes, length] = [0, 0];
  return (chunk) => {
    for (let at = 0; at < chunk.length; ) {
      if (headerBytes < 4) [headerBytes, length] = [headerBytes + 1, length * 256 + chunk.readUInt8(at++)];
      else [at, length] = [at + length, Math.max(0, at + length - chunk.length)];
      if (headerBytes < 4 || length > 0) continue;
      headerBytes = 0;
      count(change);
    }
  };
}
