import { readFile } from "node:fs/promises";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { text } from "node:stream/consumers";
import { TLSSocket } from "node:tls";
import { expect } from "vitest";
import type { CastleCommand } from "./castle-command.ts";

/** By the log of the lab's authority. */
export async function countOrders(castle: CastleCommand): Promise<number> {
  const lab = await castle.lab();
  const log = await readFile(lab.descriptor.lan.acme?.log ?? "", "utf8");
  expect(log).toContain("Pebble");
  return log.match(/Added order/g)?.length ?? 0;
}

export interface PageVisit {
  readonly status: number | undefined;
  readonly certificate: string;
}

/** What has to stay the same for a visitor across a rebuild. */
export async function visit(castle: CastleCommand, ingress: string, host?: string): Promise<PageVisit> {
  const { status, certificate } = await fetchPage(castle, ingress, host);
  return { status, certificate };
}

/** Trusts only the roots that the lab knows. */
export async function fetchPage(castle: CastleCommand, ingress: string, host = `blog.${castle.name}.lan`) {
  const lab = await castle.lab();
  const targets = [{ address: ingress, port: 443 }];
  const door = await lab.control.call("forward", { name: `visit-${ingress}`, targets });
  const { roots = "" } = lab.descriptor.lan.acme ?? {};
  const options = { ...door, path: "/", servername: host, headers: { host }, ca: roots, agent: false };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request(options, resolve).on("error", reject).end();
  });
  if (!(response.socket instanceof TLSSocket)) throw new Error("the connection has no TLS");
  const { fingerprint256: certificate, issuer } = response.socket.getPeerCertificate();
  return { status: response.statusCode, certificate, issuer: issuer.CN, body: await text(response) };
}
