import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { decode, encode } from "dns-packet";
import { afterAll, beforeAll, expect, it } from "vitest";
import { serveNameUpdates } from "./name-updates.ts";
import { editZone } from "./zone.ts";

const PORT = 15_353;
let folder: string;
let server: { close(): Promise<void> };
const zone = () => join(folder, "hosts.zone");

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-zone-"));
  await editZone(zone(), () => ["*.fortress.lan. 5 IN A 192.168.1.230"]);
  server = await serveNameUpdates({ host: "127.0.0.1", port: PORT, zone: zone() });
});
afterAll(async () => {
  await server.close();
  await rm(folder, { recursive: true });
});

/** @returns the server's code */
async function update(name: string, text: string, taken = false): Promise<string | undefined> {
  const message = encode({
    id: 7,
    flags: 5 << 11,
    questions: [{ type: "SOA", name: "lan" }],
    authorities: [{ type: "TXT", name, ttl: 60, data: text }],
  });
  // The class of a record that goes is NONE, which the library does not write.
  if (taken) message.writeUInt16BE(254, message.length - text.length - 1 - 8);
  const socket = createSocket("udp4");
  try {
    socket.send(message, PORT, "127.0.0.1");
    const [answer] = await once(socket, "message");
    const { id, rcode } = { rcode: undefined, ...decode(answer) };
    expect(id).toBe(7);
    return rcode;
  } finally {
    socket.close();
  }
}

it("TXT records are added and removed, other records stay, and the serial number increases", async () => {
  expect(await update("_acme-challenge.apps.fortress.lan", "token")).toBe("NOERROR");
  const changed = await readFile(zone(), "utf8");
  expect(changed).toContain('_acme-challenge.apps.fortress.lan. 5 IN TXT "token"\n');
  expect(changed).toContain("*.fortress.lan. 5 IN A 192.168.1.230\n");
  expect(changed).toContain("nobody.lan. 2 ");
  expect(await update("_acme-challenge.apps.fortress.lan", "token", true)).toBe("NOERROR");
  const restored = await readFile(zone(), "utf8");
  expect(restored).not.toContain("token");
  expect(restored).toContain("nobody.lan. 3 ");
});

it("a name of another zone is refused", async () => {
  expect(await update("_acme-challenge.example.org", "token")).toBe("REFUSED");
});
