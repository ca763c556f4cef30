import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { json } from "node:stream/consumers";
import { serverCertificate } from "../../../lab/hypervisor/certificate.ts";
import type { CastleRun } from "../../../cluster/infrastructure/castle-run.ts";
import { reachFromPods } from "../../../cluster/infrastructure/infrastructure.ts";
import { sha256 } from "../../../support/sha256.ts";

export interface TwinServers {
  /** The `clientConfig` of the admission webhook. */
  readonly webhook: { readonly url: string; readonly caBundle: string };
  /** @returns the URL under which the twin's pods get the archive */
  readonly serve: (archive: Buffer) => string;
}

/** Serves the twin from this machine's loopback. The paths are random, because other users can connect too. */
export async function withTwinServers<T>(
  { castle, home, infrastructure }: Pick<CastleRun, "castle" | "home" | "infrastructure">,
  review: (request: unknown) => object,
  work: (servers: TwinServers) => Promise<T>,
): Promise<T> {
  const prefix = `/${randomUUID()}`;
  const archives = new Map<string, Buffer>();
  const { key, certificate } = await serverCertificate(home.webhook, `IP:${castle.network.gateway}`);
  const files = createServer(({ url = "" }, response) => {
    response.writeHead(archives.has(url) ? 200 : 404).end(archives.get(url));
  });
  const admission = createTlsServer({ key, cert: certificate, keepAliveTimeout: 0 }, (request, response) => {
    if (request.url?.startsWith(prefix) !== true) response.writeHead(404).end();
    else
      json(request)
        .then((body) =>
          response.setHeader("content-type", "application/json").end(JSON.stringify(review(body))),
        )
        .catch(() => response.destroy());
  });
  const expose = async (server: Server, scheme: string) => {
    await once(server.listen(0, "127.0.0.1"), "listening");
    const address = server.address();
    if (address === null || typeof address === "string") throw new Error("expected a TCP port");
    return reachFromPods(infrastructure, `${scheme}://127.0.0.1:${address.port}`);
  };
  try {
    const origin = await expose(files, "http");
    return await work({
      webhook: {
        url: (await expose(admission, "https")) + prefix,
        caBundle: Buffer.from(certificate).toString("base64"),
      },
      serve: (archive) => {
        const path = `${prefix}/${sha256(archive)}.tar.gz`;
        archives.set(path, archive);
        return origin + path;
      },
    });
  } finally {
    for (const server of [files, admission]) server.close().closeAllConnections();
  }
}
