import { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { type TLSSocket, connect, rootCertificates } from "node:tls";
import { abortAfter } from "../../support/abort-after.ts";
import type { CertificateLifetime, PageResponse } from "../examination.ts";
import type { LanAccess } from "./probes.ts";

/** For one probe: a visit from the first packet to the page's first line, for example. */
export function withTimeout({ timeout }: Pick<LanAccess, "timeout">, signal: AbortSignal): AbortSignal {
  return abortAfter(signal, timeout);
}

/** Why no connection was opened; undefined: one was, and was closed again. */
export async function tryConnect(
  lan: LanAccess,
  { address, port }: { readonly address: string; readonly port: number },
  signal: AbortSignal,
): Promise<string | undefined> {
  try {
    (await lan.dial(address, port, withTimeout(lan, signal))).destroy();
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
  /** By HTTPS. */
  readonly secure: boolean;
}

/** Requests a host's first page as a browser does that finds it at this address. */
export async function requestPage(
  lan: LanAccess,
  { address, port, host, secure }: PageRequest,
  signal: AbortSignal,
): Promise<PageResponse> {
  const deadline = withTimeout(lan, signal);
  let certificate: CertificateLifetime | undefined;
  let connection: Socket | undefined;
  try {
    connection = await lan.dial(address, port, deadline);
    if (secure) {
      const tls = await handshake(connection, host, deadline, lan.roots);
      connection = tls;
      certificate = readPeerCertificate(tls, `TLS of ${host}`);
      // Node's types say Error; it is a code, or an error.
      const fault: unknown = tls.authorizationError;
      if (fault !== undefined && fault !== null && lan.verified) {
        return { host, status: undefined, failed: `its certificate: ${errorText(fault)}`, certificate };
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

/** Neither of the two: no server answers there. */
export interface TlsAnswer {
  /** Whatever name it has. */
  readonly certificate?: CertificateLifetime | undefined;
  /** Its kernel accepted the connection, and it left the handshake unanswered. */
  readonly hangs?: boolean;
}

/** @param timeout milliseconds until the handshake has to be through */
export async function probeTlsServer(
  lan: LanAccess,
  { address, port, object }: { readonly address: string; readonly port: number; readonly object: string },
  { signal, timeout }: { readonly signal: AbortSignal; readonly timeout: number },
): Promise<TlsAnswer> {
  const deadline = withTimeout({ timeout }, signal);
  let connection: Socket | undefined;
  try {
    connection = await lan.dial(address, port, withTimeout(lan, deadline));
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

/** The certificate is checked afterwards: a wrong one is what is looked for. */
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
