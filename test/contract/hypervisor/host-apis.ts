import { once } from "node:events";
import { createServer as createTcpServer, type Socket } from "node:net";
import { join } from "node:path";
import { connect, createServer } from "node:tls";
import { onTestFinished } from "vitest";
import { serverCertificate } from "../../../src/lab/hypervisor/certificate.ts";
import type { TestLab } from "./lab.ts";

/** The API of one host: the lab's, at another address of the loopback and with a certificate of its own. */
export async function serveHostApi(lab: TestLab, address: string) {
  const port = Number(new URL(lab.connection.endpoint).port);
  const issue = (folder: string) => serverCertificate(join(lab.folder, folder, address), `IP:${address}`);
  const { key, certificate, fingerprint } = await issue("first");
  const sockets = new Set<Socket>();
  const track = (socket: Socket) => sockets.add(socket.on("error", () => undefined));
  const disconnect = () => {
    for (const socket of sockets) socket.destroy();
  };
  const state = { isOff: false, receivedBytes: 0 };
  const secure = createServer({ key, cert: certificate }, (client) => {
    const onward = connect({ host: "127.0.0.1", port, ca: lab.hypervisor.certificate });
    for (const socket of [client, onward]) track(socket);
    client.pipe(onward).pipe(client);
    client.on("data", (data: Buffer) => (state.receivedBytes += data.length));
  });
  const server = createTcpServer((socket) => {
    track(socket);
    if (!state.isOff) secure.emit("connection", socket);
  });
  await once(server.listen(port, address), "listening");
  const close = () => {
    server.close();
    disconnect();
  };
  onTestFinished(close);
  return {
    address,
    certificate,
    fingerprint,
    state,
    endpoint: `https://${address}:${port}`,
    /** Connections are refused. */
    close,
    /** Connections get no response. */
    hang: () => {
      state.isOff = true;
      disconnect();
    },
    replaceCertificate: async () => {
      const other = await issue("second");
      secure.setSecureContext({ key: other.key, cert: other.certificate });
    },
  };
}
