import { createSocket } from "node:dgram";
import { once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import { serveTime } from "./time-server.ts";

test("the time server echoes the timestamp with the host's time, and ignores short packets", async () => {
  const server = await serveTime({ host: "127.0.0.1", port: 0 });
  const client = createSocket("udp4");
  onTestFinished(async () => {
    client.close();
    await server.close();
  });
  const request = Buffer.alloc(48);
  request.write("timestmp", 40);
  const before = Math.floor(Date.now() / 1000);
  for (const packet of [Buffer.from("short"), request]) client.send(packet, server.port, "127.0.0.1");
  const [response] = await once(client, "message");
  expect(response.toString("latin1", 24, 32)).toBe("timestmp");
  const seconds = response.readUInt32BE(40) - 2_208_988_800;
  expect(seconds).toBeGreaterThanOrEqual(before);
  expect(seconds).toBeLessThanOrEqual(Date.now() / 1000);
});
