import { createReadStream } from "node:fs";
import { resolve } from "node:path";
import { text as readText } from "node:stream/consumers";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { EndpointTrust, ProxmoxOptions } from "../../clients/machines/providers.ts";
import { type Cidr, isUsable, parseCidr } from "../../spec/address.ts";
import { certificatesIn } from "../../spec/certificate.ts";
import { endpointPattern } from "../../spec/schema-hypervisor.ts";
import type { EndpointFlags } from "./init.ts";

const MAX_CA_BYTES = 64 * 1024;

export async function readProxmoxOptions(
  cwd: string,
  flags: EndpointFlags,
): Promise<ProxmoxOptions | undefined> {
  const { endpoint, bridge } = flags;
  if (endpoint === undefined && [flags.ca, flags.insecure, flags.bridge, flags.gateway].some(Boolean)) {
    throw new CastleError("command/usage", {
      message: "--ca, --insecure, --bridge and --gateway need --endpoint",
      hint: "add --endpoint with the address of a Proxmox host",
    });
  }
  if (endpoint === undefined) return undefined;
  const gateway = flags.gateway === undefined ? undefined : parseGateway(flags.gateway);
  return { endpoint: parseEndpoint(endpoint), trust: await readTrust(cwd, flags), bridge, gateway };
}

/**
 * Accepts a host, or a URL from a browser or from Terraform's configuration, and always uses HTTPS. The default port is
 * 8006, except after https://, which is how a reverse proxy is written.
 */
export function parseEndpoint(typed: string): string {
  const [, scheme = "", host = ""] = /^(https?:\/\/)?([^/?#]*)/.exec(typed.trim().toLowerCase()) ?? [];
  const endpoint = `https://${host}${scheme === "https://" || host.includes(":") ? "" : ":8006"}`;
  if (!typed.includes("@") && endpointPattern.test(endpoint) && URL.canParse(endpoint)) return endpoint;
  // The value is not repeated, because it may contain a password.
  throw new CastleError("command/usage", {
    message: "--endpoint is not a host name or IPv4 address with an optional port",
    hint: "write it as https://pve1.lan:8006, without credentials: the token comes from PROXMOX_VE_API_TOKEN",
  });
}

export function parseGateway(typed: string): Cidr {
  const gateway = parseCidr(typed.trim());
  if (gateway !== undefined && isUsable(gateway, gateway.address)) return gateway;
  throw new CastleError("command/usage", {
    message: `--gateway is ${typed}, expected the router's address with the network's prefix length`,
    hint: "for example --gateway 192.168.1.1/24",
  });
}

export async function readTrust(
  cwd: string,
  { ca, insecure }: Pick<EndpointFlags, "ca" | "insecure">,
): Promise<EndpointTrust> {
  if (ca === undefined) return { kind: insecure ? "insecure" : "system" };
  if (insecure) {
    throw new CastleError("command/usage", {
      message: "--ca and --insecure cannot be used together",
      hint: "keep --ca",
    });
  }
  try {
    const content = await readText(createReadStream(resolve(cwd, ca), { end: MAX_CA_BYTES }));
    if (Buffer.byteLength(content) > MAX_CA_BYTES)
      throw new Error(`it is larger than ${MAX_CA_BYTES / 1024} KiB`);
    // Only the certificates go into the spec: the file may also contain a private key.
    const pem = certificatesIn(content)
      .map((certificate) => certificate.toString())
      .join("");
    if (pem === "") throw new Error("it contains no PEM certificate");
    return { kind: "certificate", pem };
  } catch (cause) {
    throw new CastleError("command/usage", {
      message: `cannot use the --ca file: ${cause instanceof Error ? cause.message : String(cause)}`,
      hint: "copy /etc/pve/pve-root-ca.pem from a Proxmox host, and pass its path",
      cause,
    });
  }
}
