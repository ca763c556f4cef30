import { once } from "node:events";
import type { Server } from "node:net";

/** Opens a server on 127.0.0.1. @returns its port @throws Error of the operating system if the port is taken */
export async function listenOnLoopback(server: Server, port: number): Promise<number> {
  await once(server.listen(port, "127.0.0.1"), "listening");
  const bound = server.address();
  if (bound === null || typeof bound === "string") throw new Error("the server has no TCP port");
  return bound.port;
}
