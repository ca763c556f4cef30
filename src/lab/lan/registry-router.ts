import { once } from "node:events";
import {
  createServer,
  type IncomingMessage,
  type RequestOptions,
  request,
  type ServerResponse,
} from "node:http";
import { pipeline } from "node:stream/promises";
import { z } from "zod";
import { parsePull } from "../uplink/protocol.ts";

export const registryRouterShape = z.strictObject({
  host: z.string(),
  port: z.int(),
  /** Where the lab's own registry listens on the same host. */
  registryPort: z.int(),
  /** The daemon's image socket. */
  mirror: z.string(),
});
type RouterOptions = Readonly<z.infer<typeof registryRouterShape>>;

/** Passes requests to the lab's registry, and the nodes' pulls of what it lacks to the daemon. */
export async function serveRegistryRouter(options: RouterOptions): Promise<{ close(): Promise<void> }> {
  // An upload may take long, and clients decide when an idle connection ends.
  const server = createServer({ requestTimeout: 0, keepAliveTimeout: 0 }, (incoming, response) => {
    route(incoming, response, options).catch(() => {
      if (response.headersSent) response.destroy();
      else response.writeHead(502, "Bad Gateway (the transfer failed; see castle lab status)").end();
    });
  });
  await once(server.listen(options.port, options.host), "listening");
  return { close: async () => server.close().closeAllConnections() };
}

async function route(
  incoming: IncomingMessage,
  response: ServerResponse,
  options: RouterOptions,
): Promise<void> {
  const { host, registryPort: port, mirror } = options;
  const { method, url: path, headers } = incoming;
  const pull = parsePull(method, path);
  // A client that comes through a forward cannot reach another port.
  const canRedirect = pull?.isBlob === true && headers.host === `${host}:${options.port}`;
  const send = (target: RequestOptions) =>
    new Promise<IncomingMessage>((resolve, reject) => {
      const outgoing = request({ method, path, headers, agent: false, ...target }, resolve).on(
        "error",
        reject,
      );
      response.on("close", () => outgoing.destroy());
      if (pull === undefined) incoming.pipe(outgoing);
      else outgoing.end();
    });
  let answer = await send({ host, port, method: canRedirect ? "HEAD" : method });
  if (pull !== undefined && answer.statusCode === 404) {
    answer.resume();
    answer = await send({ socketPath: mirror });
  } else if (canRedirect) {
    // The lab's own layers are large, and need not pass through this process.
    answer.resume();
    response.writeHead(307, { location: `http://${host}:${port}${path}` }).end();
    return;
  }
  await pipeline(answer, response.writeHead(answer.statusCode ?? 502, answer.statusMessage, answer.headers));
}
