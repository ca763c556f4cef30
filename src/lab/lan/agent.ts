import { once } from "node:events";
import { chmod, mkdir, rm } from "node:fs/promises";
import { type Socket, connect, createServer } from "node:net";
import { dirname } from "node:path";
import { z } from "zod";
import { type AgentResponse, agentRequestShape, readLine, writeLine } from "./agent-protocol.ts";
import { serveDiscovery } from "./discovery/service.ts";
import { gitServerShape, serveGit } from "./git-server.ts";
import { findHolders } from "./holders.ts";
import { nameUpdatesShape, serveNameUpdates } from "./name-updates.ts";
import { findNeighbor } from "./neighbor.ts";
import { registryRouterShape, serveRegistryRouter } from "./registry-router.ts";
import { splice } from "./splice.ts";
import { serveTime } from "./time-server.ts";
import { serveTunnels } from "./tunnels.ts";

const optionsShape = z.strictObject({
  /** The Unix socket for dialing into the LAN, if this process provides one. */
  socket: z.string().optional(),
  /** Where nodes reach the discovery service; undefined: there is none. */
  discovery: z.object({ host: z.string(), port: z.int() }).optional(),
  /** Where nodes reach the time server; undefined: there is none. */
  time: z.object({ host: z.string(), port: z.int() }).optional(),
  /** The listener for dynamic DNS updates; undefined disables them. */
  names: nameUpdatesShape.optional(),
  /** Repositories to serve; undefined: none. */
  git: gitServerShape.optional(),
  registry: registryRouterShape.optional(),
  /** The daemon's tunnel socket; undefined: pods reach no public host. */
  tunnels: z.string().optional(),
  /** Milliseconds that a machine has to accept a connection; 5000 by default. */
  dialTimeout: z.int().optional(),
});
export type AgentOptions = Readonly<z.infer<typeof optionsShape>>;

/**
 * Parses the options that the daemon appends to the agent's command.
 * @throws Error if they are invalid
 */
export function parseAgentOptions(argument: string): AgentOptions {
  return optionsShape.parse(JSON.parse(argument));
}

export interface Agent {
  close(): Promise<void>;
}

/**
 * Runs the configured services inside the LAN. Clients dial into the LAN through its Unix socket, which crosses network
 * namespaces. The socket is created last, so it also signals readiness.
 */
export async function runAgent(options: AgentOptions): Promise<Agent> {
  const services: Agent[] = [];
  if (options.discovery !== undefined) services.push(await serveDiscovery(options.discovery));
  if (options.time !== undefined) services.push(await serveTime(options.time));
  if (options.names !== undefined) services.push(await serveNameUpdates(options.names));
  if (options.git !== undefined) services.push(await serveGit(options.git));
  if (options.registry !== undefined) services.push(await serveRegistryRouter(options.registry));
  if (options.tunnels !== undefined) services.push(await serveTunnels(options.tunnels));
  if (options.socket !== undefined)
    services.push(await serveSocket(options.socket, options.dialTimeout ?? 5_000));
  return {
    async close() {
      for (const closable of services.toReversed()) await closable.close();
    },
  };
}

async function serveSocket(path: string, dialTimeout: number): Promise<Agent> {
  const sockets = new Set<Socket>();
  const server = createServer({ allowHalfOpen: true, pauseOnConnect: true }, (client) => {
    sockets.add(client);
    client.on("close", () => sockets.delete(client));
    // Without a listener, a client disconnect would crash the agent.
    client.on("error", () => client.destroy());
    void serveClient(client, dialTimeout);
  });
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await rm(path, { force: true });
  await once(server.listen(path), "listening");
  await chmod(path, 0o600);
  return {
    async close() {
      for (const socket of sockets) socket.destroy();
      await new Promise<void>((resolve) => server.close(() => resolve()));
    },
  };
}

async function serveClient(client: Socket, dialTimeout: number): Promise<void> {
  try {
    const request = agentRequestShape.parse(JSON.parse(await readLine(client)));
    if ("address" in request) {
      const machine = await dial(client, request, dialTimeout);
      respond(client, { ok: true });
      return splice(client, machine);
    }
    if ("probe" in request) respond(client, { ok: true, ...(await findNeighbor(request.probe)) });
    else respond(client, { ok: true, holders: await findHolders(request.holders) });
  } catch (error) {
    respond(client, { ok: false, ...describe(error) });
  }
  client.end();
}

function dial(
  client: Socket,
  target: { readonly address: string; readonly port: number },
  timeout: number,
): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const machine = connect({ host: target.address, port: target.port, allowHalfOpen: true, noDelay: true });
    const deadline = setTimeout(() => fail(new DialTimeout(`no response within ${timeout} ms`)), timeout);
    const onGone = () => fail(new Error("the client disconnected"));
    const stop = () => {
      clearTimeout(deadline);
      client.off("close", onGone);
      machine.off("error", fail);
    };
    const fail = (error: Error) => {
      stop();
      machine.on("error", () => {});
      machine.destroy();
      reject(error);
    };
    client.on("close", onGone);
    machine.on("error", fail);
    machine.on("connect", () => {
      stop();
      // A machine that loses its power does not close its connections.
      machine.setKeepAlive(true, 10_000);
      machine.pause();
      resolve(machine);
    });
  });
}

class DialTimeout extends Error {
  readonly code = "ETIMEDOUT";
}

function respond(client: Socket, message: AgentResponse): void {
  if (!client.destroyed) writeLine(client, message);
}

function describe(error: unknown): { code: string; message: string } {
  if (!(error instanceof Error)) return { code: "EUNKNOWN", message: String(error) };
  const code = "code" in error && typeof error.code === "string" ? error.code : "EINVAL";
  return { code, message: error.message };
}
