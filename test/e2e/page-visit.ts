import { X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { request } from "node:https";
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

/** Trusts only the roots that the lab knows. */
export async function visit(
  castle: CastleCommand,
  ingress: string,
  host = `blog.${castle.name}.lan`,
): Promise<PageVisit> {
  const lab = await castle.lab();
  const targets = [{ address: ingress, port: 443 }];
  const door = await lab.control.call("forward", { name: `visit-${ingress}`, targets });
  const { roots = "" } = lab.descriptor.lan.acme ?? {};
  return new Promise((resolve, reject) => {
    const pageRequest = request(
      { ...door, path: "/", servername: host, headers: { host }, ca: roots, agent: false },
      (response) => {
        const { socket, statusCode } = response;
        const raw = socket instanceof TLSSocket ? socket.getPeerCertificate().raw : Buffer.alloc(0);
        response.resume();
        resolve({ status: statusCode, certificate: new X509Certificate(raw).fingerprint256 });
      },
    );
    pageRequest.on("error", reject);
    pageRequest.end();
  });
}
