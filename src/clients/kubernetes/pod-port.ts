import { Duplex } from "node:stream";
import type { WebSocket } from "ws";
import type { KubernetesApi } from "./api.ts";
import { objectPath } from "./model/kind.ts";
import { Pods } from "./model/pod.ts";

export interface PodPort {
  readonly namespace: string;
  readonly pod: string;
  readonly port: number;
}

/** Each port has two channels, numbered from 0: data and errors. */
const PROTOCOL = "v4.channel.k8s.io";
const DATA_CHANNEL = 0;
const ERROR_CHANNEL = 1;
/** Each channel's first message repeats the port. */
const PORT_PREFIX_BYTES = 2;

/**
 * A connection to a port in a pod's own network, carried by the API and the pod's kubelet, as `kubectl port-forward`
 * opens one: it shows what a neighbor in the cluster would see. The caller destroys it.
 * @throws CastleError kubernetes/unreachable, kubernetes/refused, command/interrupted
 */
export async function openPodPort(
  api: KubernetesApi,
  { namespace, pod, port }: PodPort,
  signal: AbortSignal,
): Promise<Duplex> {
  const path = `${objectPath(Pods, { namespace, name: pod })}/portforward?ports=${port}`;
  return new PodPortStream(await api.upgrade({ path, protocol: PROTOCOL, signal }));
}

class PodPortStream extends Duplex {
  readonly #socket: WebSocket;
  readonly #greeted = new Set<number>();

  constructor(socket: WebSocket) {
    super();
    this.#socket = socket;
    socket.on("message", (message: Buffer) => this.#take(message));
    socket.on("error", (error) => this.destroy(error));
    socket.on("close", () => this.push(null));
    socket.resume();
  }

  #take(message: Buffer): void {
    if (message.length === 0) return;
    const channel = message.readUInt8(0);
    const greeting = !this.#greeted.has(channel) ? PORT_PREFIX_BYTES : 0;
    this.#greeted.add(channel);
    const content = message.subarray(1 + greeting);
    if (content.length === 0) return;
    if (channel === ERROR_CHANNEL) this.destroy(new Error(content.toString("utf8")));
    else if (!this.readableEnded) this.push(content);
  }

  // No backpressure beyond the socket's buffer: responses are small.
  override _read(): void {}

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: (error?: Error | null) => void): void {
    this.#socket.send(Buffer.concat([Buffer.of(DATA_CHANNEL), chunk]), done);
  }

  override _destroy(error: Error | null, done: (error?: Error | null) => void): void {
    this.#socket.terminate();
    done(error);
  }
}
