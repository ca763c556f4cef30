import { createSocket } from "node:dgram";
import { once } from "node:events";

const PACKET_BYTES = 48;
/** From 1900, when NTP's time begins, to 1970. */
const EPOCH_SECONDS = 2_208_988_800;

export interface TimeServer {
  readonly port: number;
  readonly close: () => Promise<void>;
}

/** Serves this machine's time by SNTP (RFC 4330). A virtual machine has its own clock, which Talos has to set. */
export async function serveTime({
  host,
  port,
}: {
  readonly host: string;
  readonly port: number;
}): Promise<TimeServer> {
  const socket = createSocket("udp4", (request, client) => {
    if (request.length < PACKET_BYTES) return;
    const response = Buffer.alloc(PACKET_BYTES);
    // Version 4 as a server, stratum 1, polling every 64 s, and a precision of a millisecond.
    response.set([0x24, 1, 6, 0xf6]);
    response.write("LOCL", 12);
    request.copy(response, 24, 40, PACKET_BYTES);
    const now = BigInt.asUintN(64, (BigInt(Date.now() + EPOCH_SECONDS * 1000) << 32n) / 1000n);
    // The times of the last synchronization, of the request's arrival, and of this response.
    for (const offset of [16, 32, 40]) response.writeBigUInt64BE(now, offset);
    socket.send(response, client.port, client.address, () => undefined);
  });
  await once(socket.bind(port, host), "listening");
  return { port: socket.address().port, close: () => new Promise<void>((resolve) => socket.close(resolve)) };
}
