import { type Duplex, Transform } from "node:stream";
import type { ClientChannel } from "ssh2";
import { CastleError } from "../../../support/errors/castle-error.ts";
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

/** Source: draft-ietf-secsh-filexfer-02. A packet has its length in 4 bytes, its type in 1, and its ID in 4. */
const TYPE = { version: 2, close: 4, write: 6, extended: 200 } as const;
const OFFSET = { type: 4, id: 5, body: 9 } as const;
/** OpenSSH's limit. */
const MAX_PACKET_BYTES = 256 * 1024;
const FSYNC = Buffer.from("\0\0\0\u0011fsync@openssh.com");

/**
 * Passes restic's SFTP requests to the server, so restic needs neither `ssh` nor a key. Unlike restic, it syncs each
 * written file: after a power cut, an empty index file would block all backups, and a prune would lose their data.
 */
export async function relayRequests(connection: SshConnection, restic: Duplex): Promise<void> {
  const { client, close, count } = connection;
  const session = await openSession<ClientChannel>(connection, (done) => client.subsys("sftp", done));
  const written = new Set<string>();
  /** By ID: the request to close a file that is being synced, and then the response if that has failed. */
  const [closes, failures] = [new Map<number, Buffer>(), new Map<number, Buffer>()];
  let canSync = false;
  const requests = mapPackets((packet, type, id) => {
    count(1);
    if (!canSync || (type !== TYPE.write && type !== TYPE.close)) return packet;
    const handle = packet.subarray(OFFSET.body, OFFSET.body + 4 + packet.readUInt32BE(OFFSET.body));
    if (type === TYPE.write) written.add(handle.toString("hex"));
    if (type === TYPE.write || !written.delete(handle.toString("hex"))) return packet;
    closes.set(id, packet);
    const fsync = Buffer.concat([packet.subarray(0, OFFSET.body), FSYNC, handle]);
    fsync.writeUInt8(TYPE.extended, fsync.writeUInt32BE(fsync.length - 4));
    return fsync;
  });
  const responses = mapPackets((packet, type, id) => {
    count(-1);
    if (type === TYPE.version) canSync = packet.includes(FSYNC);
    const [request, failure = packet] = [closes.get(id), failures.get(id)];
    failures.delete(id);
    if (!closes.delete(id)) return failure;
    if (packet.readUInt32BE(OFFSET.body) !== 0) failures.set(id, packet);
    count(1);
    session.write(request);
    return undefined;
  });
  for (const stream of [requests, responses])
    stream.on("error", () => close("received data that is not SFTP"));
  restic.pipe(requests).pipe(session, { end: false }).pipe(responses).pipe(restic, { end: false });
  session.stderr.resume();
}

/** Replaces each packet with the result, or drops it. */
function mapPackets(map: (packet: Buffer, type: number, id: number) => Buffer | undefined): Transform {
  let rest = Buffer.of();
  return new Transform({
    transform(chunk: Buffer, _, done) {
      rest = Buffer.concat([rest, chunk]);
      try {
        while (rest.length >= 4) {
          if (rest.readUInt32BE() > MAX_PACKET_BYTES) throw new Error("the packet is too long");
          const end = 4 + rest.readUInt32BE();
          if (rest.length < end) break;
          const packet = rest.subarray(0, end);
          rest = rest.subarray(end);
          const result = map(packet, packet.readUInt8(OFFSET.type), packet.readUInt32BE(OFFSET.id));
          if (result !== undefined) this.push(result);
        }
      } catch (cause) {
        return done(new Error("invalid packet", { cause }));
      }
      return done();
    },
  });
}
