import { type Socket, connect } from "node:net";
import { CastleError } from "../../support/errors/castle-error.ts";
import {
  type AgentResponse,
  type AgentRequest,
  agentResponseShape,
  readLine,
  writeLine,
} from "./agent-protocol.ts";
import type { Neighbor } from "./neighbor.ts";

interface DialOptions {
  /** Milliseconds until the machine must have accepted; 5000 by default. */
  readonly timeout?: number;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Opens a TCP connection on the LAN through the agent's unix socket. Each direction ends on its own.
 * @throws CastleError lan/agent-unreachable, lan/unreachable (details.code says how: ECONNREFUSED, EHOSTUNREACH …)
 */
export async function dialLan(
  socket: string,
  address: string,
  port: number,
  options: DialOptions = {},
): Promise<Socket> {
  const { connection, answer } = await callAgent(socket, { address, port }, options);
  if (answer.ok) return connection;
  connection.destroy();
  throw new CastleError("lan/unreachable", {
    message: `${address}:${port} on the lab's LAN did not accept a connection: ${answer.message}`,
    details: { address, port, code: answer.code },
  });
}

/** Whether a port on the LAN accepts a connection within a second. */
export async function isAccepting(socket: string, address: string, port: number): Promise<boolean> {
  const connection = await dialLan(socket, address, port, { timeout: 1_000 }).catch(() => undefined);
  connection?.destroy();
  return connection !== undefined;
}

/**
 * Probes by ARP whether the address is in use.
 * @throws CastleError lan/agent-unreachable
 */
export async function probeLan(socket: string, address: string): Promise<Neighbor> {
  const { connection, answer } = await callAgent(socket, { probe: address }, {});
  connection.destroy();
  if (answer.ok && "present" in answer) return { present: answer.present, mac: answer.mac };
  throw probeError(address, answer);
}

/**
 * Probes by ARP which machines hold each of these addresses: all MAC addresses that answer.
 * @throws CastleError lan/agent-unreachable
 */
export async function findHoldersOnLan(
  socket: string,
  addresses: readonly string[],
  options: DialOptions = {},
): Promise<ReadonlyMap<string, readonly string[]>> {
  const { connection, answer } = await callAgent(socket, { holders: [...addresses] }, options);
  connection.destroy();
  if (answer.ok && "holders" in answer) return new Map(Object.entries(answer.holders));
  throw probeError(addresses.join(", "), answer);
}

function probeError(target: string, answer: AgentResponse): CastleError {
  const reason = answer.ok ? "no response to the probe" : answer.message;
  return new CastleError("lan/agent-unreachable", {
    message: `the LAN agent could not probe ${target}: ${reason}`,
  });
}

async function callAgent(
  path: string,
  request: AgentRequest,
  { timeout = 5_000, signal }: DialOptions,
): Promise<{ connection: Socket; answer: AgentResponse }> {
  const connection = connect({ path, allowHalfOpen: true });
  let late = false;
  const deadline = setTimeout(() => {
    late = true;
    connection.destroy();
  }, timeout);
  const onAbort = () => connection.destroy();
  signal?.addEventListener("abort", onAbort, { once: true });
  try {
    signal?.throwIfAborted();
    writeLine(connection, request);
    const answer = agentResponseShape.parse(JSON.parse(await readLine(connection)));
    return { connection, answer };
  } catch (cause) {
    connection.destroy();
    signal?.throwIfAborted();
    if (late) {
      const target = describeTarget(request);
      throw new CastleError("lan/unreachable", {
        message: `${target} on the lab's LAN did not respond within ${timeout} ms`,
        details: { code: "ETIMEDOUT" },
      });
    }
    throw new CastleError("lan/agent-unreachable", {
      message: `the LAN agent on ${path} does not respond`,
      hint: "castle lab status",
      cause,
    });
  } finally {
    clearTimeout(deadline);
    signal?.removeEventListener("abort", onAbort);
  }
}

function describeTarget(request: AgentRequest): string {
  if ("probe" in request) return request.probe;
  return "holders" in request ? request.holders.join(", ") : `${request.address}:${request.port}`;
}
