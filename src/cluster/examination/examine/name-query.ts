import type { Duplex } from "node:stream";
import { decode, RECURSION_DESIRED, streamEncode } from "dns-packet";

/** Over TCP, each message starts with its length. */
const LENGTH_BYTES = 2;
const RCODE_MASK = 0xf;
const NXDOMAIN = 3;

/**
 * Queries a name server over an open TCP connection, and closes the connection.
 * @returns the IPv4 addresses, sorted; none if the name does not exist
 * @throws Error if the response is incomplete or reports a failure
 */
export async function queryName(connection: Duplex, name: string): Promise<readonly string[]> {
  let received = Buffer.alloc(0);
  try {
    connection.write(
      streamEncode({ type: "query", flags: RECURSION_DESIRED, questions: [{ type: "A", name }] }),
    );
    for await (const chunk of connection) {
      if (!Buffer.isBuffer(chunk)) continue;
      received = Buffer.concat([received, chunk]);
      if (received.length < LENGTH_BYTES) continue;
      const end = LENGTH_BYTES + received.readUInt16BE(0);
      if (received.length >= end) return decodeAddresses(received.subarray(LENGTH_BYTES, end));
    }
  } finally {
    connection.destroy();
  }
  throw new Error("the name server closed the connection without a response");
}

function decodeAddresses(message: Buffer): readonly string[] {
  const { flags = 0, answers = [] } = decode(message);
  const code = flags & RCODE_MASK;
  if (code === NXDOMAIN) return [];
  if (code !== 0) throw new Error(`the name server responded with code ${code}`);
  return answers.flatMap((answer) => (answer.type === "A" ? [answer.data] : [])).sort();
}
