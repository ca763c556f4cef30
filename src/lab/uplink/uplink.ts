import { once, setMaxListeners } from "node:events";
import { rm } from "node:fs/promises";
import { createServer as createHttpServer } from "node:http";
import { createServer, type Server, type Socket } from "node:net";
import { addAbortSignal } from "node:stream";
import { describeNetworkError, type Environment } from "../../support/http.ts";
import { readLine } from "../lan/agent-protocol.ts";
import { splice } from "../lan/splice.ts";
import { Dialer } from "./dialer.ts";
import { ImageMirror } from "./image-mirror.ts";
import { tunnelRequestShape } from "./protocol.ts";
import { Registries } from "./registries.ts";
import { parseUpstreamRules } from "./rules.ts";
import type { UplinkSettings } from "../../formats/lab-settings.ts";

export interface UplinkOptions extends UplinkSettings {
  readonly env: Environment;
  readonly log: (line: string) => void;
}

const MAX_CONNECTIONS = 1024;
const MAX_LOG_LINES = 1000;

/** The daemon's side of a lab's internet access. Runs until the signal is aborted. */
export async function serveUplink(
  options: UplinkOptions,
  sockets: { readonly images: string; readonly tunnels: string },
  signal: AbortSignal,
): Promise<void> {
  const { internet, upstreams, env } = options;
  setMaxListeners(0, signal);
  const dialer = new Dialer(parseUpstreamRules(upstreams), env);
  const mirror = new ImageMirror(
    options,
    new Registries({ isEnabled: internet !== false, dialer, env, signal }),
  );
  const images = createHttpServer((request, response) => void mirror.respond(request, response));
  await listen(images, sockets.images, signal);
  if (internet !== true) return;
  const logged = new Set<string>();
  const tunnels = createServer({ allowHalfOpen: true }, (client) => {
    serveTunnel(client, dialer).catch(({ message }: Error) => {
      client.destroy();
      if (logged.has(message) || logged.size >= MAX_LOG_LINES) return;
      logged.add(message);
      options.log(message);
    });
  });
  await listen(tunnels, sockets.tunnels, signal);
}

async function serveTunnel(client: Socket, dialer: Dialer): Promise<void> {
  const { host, port } = tunnelRequestShape.parse(JSON.parse(await readLine(client)));
  const fail = (error: unknown) => {
    throw new Error(`no connection to ${host}: ${describeNetworkError(error)}`);
  };
  if (port === undefined) {
    client.end(`${JSON.stringify(await dialer.listPorts(host).catch(fail))}\n`).resume();
    return;
  }
  const upstream = await dialer.connect(host, port).catch(fail);
  upstream.allowHalfOpen = true;
  client.write("[]\n");
  splice(client, upstream);
}

async function listen(server: Server, path: string, signal: AbortSignal): Promise<void> {
  server.maxConnections = MAX_CONNECTIONS;
  server.on("connection", (client) => addAbortSignal(signal, client).on("error", () => client.destroy()));
  await rm(path, { force: true });
  await once(server.listen({ path, signal }), "listening");
}
