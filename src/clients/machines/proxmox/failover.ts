import { once } from "node:events";
import { isIP, isIPv6, type Socket } from "node:net";
import { connect, type ConnectionOptions, type TLSSocket } from "node:tls";
import { callbackify } from "node:util";
import { buildConnector } from "undici";
import { abortAfter } from "../../../support/abort-after.ts";
import { connectFirst } from "../../../support/connect-first.ts";
import type { EndpointTrust, ProxmoxConnection } from "./connection.ts";
import { type EndpointAccess, readKnownHosts } from "./known-hosts.ts";
import type { KnownHost } from "../../../formats/home/known-hosts.ts";
import { connectionFailure } from "./proxmox-failure.ts";

/*
 * Every host of a Proxmox cluster serves the whole API. castle chooses one when it connects, and verifies it before a
 * request is written. So no change is sent twice, and the token reaches no unverified peer.
 */

const CONNECT_TIMEOUT_MS = 5_000;
/** Milliseconds after which the next host is tried in parallel. A host that is off does not refuse a connection. */
const ATTEMPT_DELAY_MS = 300;

type Address = Pick<KnownHost, "address" | "port">;

export function parseEndpoint(endpoint: string): Address {
  const { hostname, port } = new URL(endpoint);
  return { address: hostname.replaceAll(/[[\]]/g, ""), port: Number(port || 443) };
}

/** Connects to the endpoint, or else to a known host. */
export function createConnector(access: EndpointAccess, onFailover: () => void): buildConnector.connector {
  const connectDirectly = buildConnector({ timeout: CONNECT_TIMEOUT_MS, ...toTlsOptions(access.trust) });
  const connectWithFailover = callbackify(async () => {
    const hosts = await readKnownHosts(access);
    return hosts.length === 0 ? undefined : connectAny(access, hosts, ATTEMPT_DELAY_MS);
  });
  return (options, done) =>
    connectWithFailover((error, route) => {
      if (error !== null) return done(error, null);
      if (route === undefined) return connectDirectly(options, done);
      if (route.peer !== undefined) onFailover();
      return done(null, route.socket);
    });
}

/** The connection for Terraform's provider, which takes only one endpoint, and a certificate instead of a fingerprint. */
export async function selectEndpoint(connection: ProxmoxConnection): Promise<ProxmoxConnection> {
  const hosts = await readKnownHosts(connection);
  if (hosts.length === 0) return connection;
  // The next request reports that no host responds.
  const route = await connectAny(connection, hosts, CONNECT_TIMEOUT_MS).catch(() => undefined);
  const certificate = route?.peer?.socket.getPeerX509Certificate();
  route?.socket.destroy();
  if (route?.peer === undefined || certificate === undefined) return connection;
  const { name, address, port } = route.peer.host;
  // A certificate from a public CA has only DNS names, and the provider checks them.
  const names = [...(certificate.subjectAltName ?? "").matchAll(/DNS:([-\w.*]+)/g)].map(([, one = ""]) =>
    one.replace("*", name),
  );
  const named = names.find((one) => one.startsWith(`${name}.`)) ?? names.find((one) => one !== "localhost");
  const server = certificate.checkIP(address) ?? named ?? address;
  return {
    ...connection,
    endpoint: `https://${isIPv6(server) ? `[${server}]` : server}:${port}`,
    trust: { kind: "certificate", pem: certificate.toString() },
  };
}

/** @throws the endpoint's error, if its certificate is not trusted or if no host can be verified */
async function connectAny(
  { endpoint, trust }: EndpointAccess,
  hosts: readonly KnownHost[],
  attemptDelay: number,
) {
  const peers = new Map<Socket, { readonly host: KnownHost; readonly socket: TLSSocket }>();
  const untrusted = new AbortController();
  let failure: unknown;
  const attempt = async (host: KnownHost | "endpoint", signal: AbortSignal) => {
    if (host === "endpoint")
      return openSocket(parseEndpoint(endpoint), toTlsOptions(trust), signal).catch((error: unknown) => {
        failure = error;
        if (connectionFailure(endpoint, error).code === "infra/certificate-untrusted") untrusted.abort();
        throw error;
      });
    const socket = await openVerifiedSocket(host, trust, signal);
    peers.set(socket, { host, socket });
    return socket;
  };
  try {
    const socket = await connectFirst(["endpoint" as const, ...hosts], attempt, {
      attemptDelay,
      signal: untrusted.signal,
    });
    return { socket, peer: peers.get(socket) };
  } catch (error) {
    throw failure ?? error;
  }
}

/** Accepts the recorded certificate, or a renewed one that the CA in castle.yaml has issued for that address. */
async function openVerifiedSocket(
  host: KnownHost,
  trust: EndpointTrust,
  signal: AbortSignal,
): Promise<TLSSocket> {
  const socket = await openSocket(host, { ...toTlsOptions(trust), rejectUnauthorized: false }, signal);
  const isRecorded = socket.getPeerCertificate().fingerprint256 === host.fingerprint;
  if (isRecorded || (trust.kind === "certificate" && socket.authorized)) return socket;
  socket.destroy();
  throw new Error(`${host.address} does not have the certificate of ${host.name}`);
}

async function openSocket(
  { address, port }: Address,
  options: ConnectionOptions,
  signal: AbortSignal,
): Promise<TLSSocket> {
  const socket = connect({
    ...options,
    host: address,
    port,
    ...(isIP(address) === 0 && { servername: address }),
  });
  const limit = abortAfter(signal, CONNECT_TIMEOUT_MS);
  // An error before the HTTP client listens must not end the process.
  socket.on("error", () => undefined);
  try {
    await once(socket, "secureConnect", { signal: limit });
    return socket.setNoDelay();
  } catch (error) {
    socket.destroy();
    throw limit.aborted ? new Error("the connection timed out") : error;
  }
}

function toTlsOptions(trust: EndpointTrust): { readonly ca?: string; readonly rejectUnauthorized?: false } {
  if (trust.kind === "certificate") return { ca: trust.pem };
  return trust.kind === "insecure" ? { rejectUnauthorized: false } : {};
}
