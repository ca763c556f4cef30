import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { type IncomingMessage, request as requestHttp } from "node:http";
import { request as requestHttps } from "node:https";
import { connect, isIP, isIPv6, type Socket } from "node:net";
import { unescape } from "node:querystring";
import { listHostNetworks } from "./addresses.ts";

const CONNECT_TIMEOUT_MS = 10_000;

/** All of the uplink's operations on the host network. */
export const hostNetwork = { resolve: resolveHost, dial, dialProxy, listNetworks: listHostNetworks };

async function resolveHost(host: string): Promise<readonly string[]> {
  return (await lookup(host, { all: true })).map(({ address }) => address);
}

/** Connects to the first address that accepts. A second lookup could return addresses that were not checked. */
async function dial(addresses: readonly string[], port: number): Promise<Socket> {
  const found = addresses.map((address) => ({ address, family: isIP(address) }));
  const socket = connect({
    host: "upstream",
    port,
    lookup: (_host, _options, done) => setImmediate(done, null, found),
    autoSelectFamily: true,
    autoSelectFamilyAttemptTimeout: 1_000,
    noDelay: true,
    keepAlive: true,
  });
  const timer = setTimeout(() => socket.destroy(new Error("the connection timed out")), CONNECT_TIMEOUT_MS);
  await once(socket, "connect").finally(() => clearTimeout(timer));
  return socket;
}

function dialProxy(proxy: URL, host: string, port: number): Promise<Socket> {
  const path = `${isIPv6(host) ? `[${host}]` : host}:${port}`;
  const login = Buffer.from(unescape(`${proxy.username}:${proxy.password}`)).toString("base64");
  const request = (proxy.protocol === "https:" ? requestHttps : requestHttp)(proxy.origin, {
    method: "CONNECT",
    path,
    agent: false,
    servername: isIP(proxy.hostname) === 0 ? proxy.hostname : "",
    timeout: CONNECT_TIMEOUT_MS,
    headers: { host: path, ...(proxy.username === "" ? {} : { "proxy-authorization": `Basic ${login}` }) },
  });
  return new Promise((resolve, reject) => {
    const fail = (why: string) => {
      request.destroy();
      reject(new Error(`the proxy did not open a tunnel (${why})`));
    };
    request.on("error", ({ message }) => fail(message)).on("timeout", () => fail("timed out"));
    request.on("connect", ({ statusCode }: IncomingMessage, socket: Socket, head: Buffer) => {
      if (statusCode === 200) {
        socket.setTimeout(0).unshift(head);
        resolve(socket);
      } else {
        socket.destroy();
        fail(`HTTP ${statusCode}`);
      }
    });
    request.end();
  });
}
