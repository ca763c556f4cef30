import { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { type TLSSocket, connect, rootCertificates } from "node:tls";
import { abortAfter } from "../../../support/abort-after.ts";
import type { CertificateLifetime, PageResponse } from "../examination.ts";
import type { LanAccess } from "./probes.ts";

/** Opens and closes a connection, and returns the reason if that fails. */
export async function tryConnect(
  lan: LanAccess,
  { address, port }: { readonly address: string; readonly port: number },
  signal: AbortSignal,
): Promise<string | undefined> {
  try {
    (await lan.dial(address, port, abortAfter(signal, lan.timeout))).destroy();
    return undefined;
  } catch (error) {
    if (signal.aborted) throw error;
    return errorText(error);
  }
}

export interface PageRequest {
  readonly address: string;
  readonly port: number;
  readonly host: string;
  /** Whether to use HTTPS. */
  readonly secure: boolean;
}

/** Requests a host's home page from the given address. */
export async function requestPage(
  lan: LanAccess,
  { address, port, host, secure }: PageRequest,
  signal: AbortSignal,
): Promise<PageResponse> {
  const deadline = abortAfter(signal, lan.timeout);
  let certificate: CertificateLifetime | undefined;
  let connection: Socket | undefined;
  try {
    connection = await lan.dial(address, port, deadline);
    if (secure) {
      const tls = await handshake(connection, host, deadline, lan.roots);
      connection = tls;
      certificate = readPeerCertificate(tls, `TLS of ${host}`);
      // Typed as Error, but can also be a code.
      const error: unknown = tls.authorizationError;
      if (error !== undefined && error !== null && lan.verified) {
        return { host, status: undefined, failed: `its certificate: ${errorText(error)}`, certificate };
      }
    }
    const status = await readStatus(connection, host, deadline);
    return { host, status, failed: undefined, certificate };
  } catch (error) {
    if (signal.aborted) throw error;
    return { host, status: undefined, failed: errorText(error), certificate };
  } finally {
    connection?.destroy();
  }
}

/** Both fields are absent if no server is listening. */
export interface TlsAnswer {
  /** Not verified against the hostname. */
  readonly certificate?: CertificateLifetime | undefined;
  /** The connection was accepted, but the handshake timed out. */
  readonly hangs?: boolean;
}

/** @param timeout the handshake timeout, in milliseconds */
export async function probeTlsServer(
  lan: LanAccess,
  { address, port, object }: { readonly address: string; readonly port: number; readonly object: string },
  { signal, timeout }: { readonly signal: AbortSignal; readonly timeout: number },
): Promise<TlsAnswer> {
  const deadline = abortAfter(signal, timeout);
  let connection: Socket | undefined;
  try {
    connection = await lan.dial(address, port, abortAfter(deadline, lan.timeout));
    return {
      certificate: readPeerCertificate(await handshake(connection, address, deadline, undefined), object),
    };
  } catch (error) {
    if (signal.aborted) throw error;
    return { hangs: connection !== undefined && deadline.aborted };
  } finally {
    connection?.destroy();
  }
}

/** Accepts any certificate, so that the caller can report what is wrong with it. */
function handshake(
  connection: Socket,
  host: string,
  signal: AbortSignal,
  roots: string | undefined,
): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    const secured = connect({
      socket: connection,
      rejectUnauthorized: false,
      ...(/^[\d.]+$/.test(host) ? {} : { servername: host }),
      ...(roots === undefined ? {} : { ca: [...rootCertificates, roots] }),
    });
    const late = () => secured.destroy(new Error("the TLS handshake timed out"));
    signal.addEventListener("abort", late, { once: true });
    if (signal.aborted) late();
    secured.once("error", reject);
    secured.once("secureConnect", () => {
      signal.removeEventListener("abort", late);
      resolve(secured);
    });
  });
}

function readPeerCertificate(tls: TLSSocket, object: string): CertificateLifetime | undefined {
  const certificate = tls.getPeerX509Certificate();
  return certificate === undefined ? undefined : certificateLifetime(object, certificate);
}

export function certificateLifetime(object: string, certificate: X509Certificate): CertificateLifetime {
  return { object, from: new Date(certificate.validFrom), until: new Date(certificate.validTo) };
}

async function readStatus(connection: Socket, host: string, signal: AbortSignal): Promise<number> {
  const late = () => connection.destroy(new Error("the HTTP request timed out"));
  signal.addEventListener("abort", late, { once: true });
  if (signal.aborted) late();
  let text = "";
  try {
    connection.write(`GET / HTTP/1.1\r\nHost: ${host}\r\nUser-Agent: castle\r\nConnection: close\r\n\r\n`);
    for await (const chunk of connection) {
      text += String(chunk);
      const status = /^HTTP\/1\.[01] (\d{3})/.exec(text)?.[1];
      if (status !== undefined) return Number(status);
    }
  } finally {
    signal.removeEventListener("abort", late);
  }
  throw new Error("the connection closed without a response");
}

export function errorText(error: unknown): string {
  if (error instanceof Error && error.name === "TimeoutError") {
    return "timed out";
  }
  return error instanceof Error ? error.message : String(error);
}
