import { createSocket } from "node:dgram";
import { once } from "node:events";
import { decode, encode, type Packet } from "dns-packet";
import { z } from "zod";
import { createLimiter } from "../../support/limiter.ts";
import { editZone, formatRecord, isInZone } from "./zone.ts";

export const nameUpdatesShape = z.object({
  host: z.string(),
  port: z.int(),
  /** The zone file of the LAN's name server. */
  zone: z.string(),
});
export type NameUpdatesOptions = Readonly<z.infer<typeof nameUpdatesShape>>;

const changeShape = z.object({
  opcode: z.literal("UPDATE"),
  authorities: z.array(
    z.object({
      name: z.string(),
      type: z.literal("TXT"),
      /** Any class other than IN deletes the record. */
      class: z.string().optional(),
      data: z.array(z.instanceof(Uint8Array)),
    }),
  ),
});

/**
 * Accepts dynamic TXT updates (RFC 2136) over UDP without a key, so any client on the lab's network can solve a DNS
 * challenge.
 */
export async function serveNameUpdates({
  host,
  port,
  zone,
}: NameUpdatesOptions): Promise<{ close(): Promise<void> }> {
  const socket = createSocket("udp4");
  // One change after the other, since each writes the whole file.
  const enqueue = createLimiter(1);
  socket.on("message", (message, { address, port: from }) => {
    void enqueue(async () => {
      const answer = await update(zone, message).catch(() => undefined);
      if (answer !== undefined) socket.send(answer, from, address);
    });
  });
  socket.bind(port, host);
  await once(socket, "listening");
  return { close: () => enqueue(() => new Promise<void>((resolve) => socket.close(resolve))) };
}

const UPDATE_FLAGS = 5 << 11;
const REFUSED = 5;

/** @throws Error if this is not a DNS message */
async function update(zone: string, message: Buffer): Promise<Buffer> {
  const request: Packet = decode(message);
  const change = changeShape.safeParse(request).data;
  const isTaken = change !== undefined && change.authorities.every(({ name }) => isInZone(name));
  if (isTaken) {
    await editZone(zone, (records) => {
      const changed = new Set(records);
      for (const { name, class: kind = "IN", data } of change.authorities) {
        const record = formatRecord(name, "TXT", JSON.stringify(Buffer.concat(data).toString("latin1")));
        if (kind === "IN") changed.add(record);
        else changed.delete(record);
      }
      return [...changed];
    });
  }
  return encode({
    id: request.id,
    type: "response",
    flags: UPDATE_FLAGS | (isTaken ? 0 : REFUSED),
    questions: request.questions,
  });
}
