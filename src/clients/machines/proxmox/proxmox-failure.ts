import { platform } from "node:process";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { noteFailedRequest } from "../../../support/failed-requests.ts";
import type { Response } from "undici";
import { z } from "zod";
import type { ProxmoxConnection } from "./connection.ts";
import { formatGrant, pveumLines, readTokenId, ROLE_PRIVILEGES } from "./privileges.ts";

const CERTIFICATE_CODES = new Set([
  "DEPTH_ZERO_SELF_SIGNED_CERT",
  "SELF_SIGNED_CERT_IN_CHAIN",
  "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
  "UNABLE_TO_GET_ISSUER_CERT_LOCALLY",
  "UNABLE_TO_GET_ISSUER_CERT",
  "CERT_HAS_EXPIRED",
  "CERT_NOT_YET_VALID",
  "CERT_SIGNATURE_FAILURE",
  "INVALID_CA",
  "ERR_TLS_CERT_ALTNAME_INVALID",
]);

export function tokenRejected(endpoint: string): CastleError {
  return new CastleError("infra/token-rejected", {
    message: `${endpoint} rejected the API token`,
    hint: "set PROXMOX_VE_API_TOKEN to user@realm!name=secret; `pveum user token list USER` lists the tokens",
  });
}

export function endpointUnreachable(endpoint: string, why: string, cause?: unknown): CastleError {
  return new CastleError("infra/endpoint-unreachable", {
    message: `the Proxmox API at ${endpoint} does not respond: ${why}`,
    hint: "check hypervisor.proxmox.endpoint and the network",
    cause,
  });
}

/** The hint has no `pvecm expected`: if the other hosts are only cut off, both sides would then run the same machines. */
export function noQuorumError(offline: readonly string[] = []): CastleError {
  const hosts = offline.join(", ") || "the other hosts";
  return new CastleError("infra/no-quorum", {
    message: `Proxmox has no quorum, because it cannot reach ${hosts}. It starts and changes no machine`,
    hint: `power on ${hosts}, or repair the network between the hosts, and run the same command again; pvecm status on a host shows the votes. For a host that is permanently lost, see "Recover from a host failure" in docs/reference/proxmox.md`,
    details: { hosts: offline },
  });
}

/** Without a quorum, /etc/pve is read-only. Some calls check that first, and the others fail to write a file. */
export function showsNoQuorum(text: string): boolean {
  return /no quorum[!?]|unable to open file '\/etc\/pve\/\S+' - Permission denied/.test(text);
}

/** @param why Node's or Go's own message */
export function certificateUntrusted(endpoint: string, why: string, cause?: unknown): CastleError {
  return new CastleError("infra/certificate-untrusted", {
    message: `the certificate of ${endpoint} is not trusted: ${why}`,
    hint: certificateHint(why),
    cause,
  });
}

function certificateHint(why: string): string {
  if (/altnames|is valid for|doesn't contain any IP SANs/i.test(why)) {
    return "set hypervisor.proxmox.endpoint to a name or address that is in the certificate";
  }
  if (/expired|not yet valid/i.test(why)) {
    return "compare the clocks of both machines; to renew the certificate, run on the Proxmox host: pvecm updatecerts --force";
  }
  const file = "/etc/pve/pve-root-ca.pem from a Proxmox host";
  // On macOS, Go reads CAs only from the keychain.
  const keychain =
    platform === "darwin"
      ? "; Terraform's provider needs it in the keychain: security add-trusted-cert -r trustRoot -p ssl -k ~/Library/Keychains/login.keychain-db pve-root-ca.pem"
      : "";
  return `copy the content of ${file} to hypervisor.proxmox.ca in castle.yaml, or copy the file and set NODE_EXTRA_CA_CERTS to its path${keychain}`;
}

/** Translates what fetch threw; Node hides the reason in a chain of causes. */
export function connectionFailure(endpoint: string, error: unknown, request?: string): CastleError {
  if (request !== undefined) noteFailedRequest(`Proxmox: ${request}`, String(chain(error).at(-1)));
  const codes = chain(error).map((link) => codeOf(link));
  const untrusted = chain(error).find((link) => CERTIFICATE_CODES.has(codeOf(link) ?? ""));
  if (untrusted instanceof Error) return certificateUntrusted(endpoint, untrusted.message, error);
  const last = chain(error).at(-1);
  const why =
    codes.find((code) => code !== undefined) ?? (last instanceof Error ? last.message : String(last));
  return endpointUnreachable(endpoint, why, error);
}

/** Whether an established connection broke or brought no response. */
export function isConnectionLost(error: unknown): boolean {
  if (error instanceof Error && error.name === "TimeoutError") return true;
  return chain(error).some((link) => ["UND_ERR_SOCKET", "ECONNRESET", "EPIPE"].includes(codeOf(link) ?? ""));
}

function chain(error: unknown): readonly unknown[] {
  const links: unknown[] = [];
  for (let link = error; link !== undefined && links.length < 8; ) {
    links.push(link);
    link = link instanceof Error ? link.cause : undefined;
  }
  return links;
}

function codeOf(error: unknown): string | undefined {
  if (typeof error !== "object" || error === null || !("code" in error)) return undefined;
  return typeof error.code === "string" ? error.code : undefined;
}

/** The cause of "QEMU exited with code 1" is only in the lines before it. */
export function quoteTaskLog(exitStatus: string, log: readonly { readonly t: string }[]): string {
  const lines = log.map(({ t }) => t).filter((line) => !line.startsWith("TASK ") && line !== "no content");
  return lines.length === 0 ? exitStatus : `${exitStatus} (its log ends with: ${lines.slice(-3).join("; ")})`;
}

export function unexpectedResponse(endpoint: string, path: string, cause: z.ZodError): CastleError {
  noteFailedRequest(`Proxmox: ${path}`, z.prettifyError(cause));
  const message = `${endpoint} returned an unexpected response to ${path}`;
  return new CastleError("infra/api-failed", { message, cause });
}

/** Credentials, and text that the user has written. */
const PRIVATE_FIELD = /password|user|key|mail|description|comment|notes|args|smbios/;

/** Translates a response with an error status. */
export async function responseFailure(
  { endpoint, token, pool }: Pick<ProxmoxConnection, "endpoint" | "token" | "pool">,
  path: string,
  response: Response,
  { method = "GET", form }: { method?: string; form?: ConstructorParameters<typeof URLSearchParams>[0] } = {},
): Promise<CastleError> {
  const text = (await response.text()).slice(0, 500);
  const fields = [...new URLSearchParams(form)].map(
    ([key, value]) => ` ${key}=${PRIVATE_FIELD.test(key) ? "***" : value}`,
  );
  noteFailedRequest(
    `Proxmox: ${method} ${path}${fields.join("")}`,
    `${response.status} ${response.statusText} ${text}`,
  );
  if (response.status === 401) return tokenRejected(endpoint);
  if (showsNoQuorum(response.statusText)) return noQuorumError();
  const details = { path, status: response.status };
  if (response.status === 403) {
    const message = `the API token is not allowed to call ${path} on ${endpoint}: ${response.statusText}`;
    const hint = adviseGrant({ token, pool }, response.statusText);
    return new CastleError("infra/permission-denied", { message, hint, details });
  }
  const message =
    `${endpoint} responded to ${path} with ${response.status} ${response.statusText} ${text}`.trimEnd();
  return new CastleError("infra/api-failed", { message, details });
}

/** @param reason for example "Permission check failed (/, Sys.Modify)" */
export function adviseGrant(
  { token, pool }: Pick<ProxmoxConnection, "token" | "pool">,
  reason: string,
): string {
  const [, path, privilege] = /\((\/[-\w./]*), ([\w.]+)/.exec(reason) ?? [];
  const asRoot = "as root on a Proxmox host:";
  if (
    path !== undefined &&
    privilege !== undefined &&
    (pool !== undefined || !ROLE_PRIVILEGES.includes(privilege))
  )
    return [`to grant ${privilege} on ${path}, run ${asRoot}`, ...formatGrant(token, path, privilege)].join(
      "\n",
    );
  return pool === undefined
    ? [asRoot, ...pveumLines(readTokenId(token), {}, [])].join("\n")
    : "castle plan shows what the token lacks";
}

/** Whether Proxmox has received a request and rejected it. A status above 501 means that it did not reach its host. */
export function isRefusal(error: unknown): error is CastleError {
  return error instanceof CastleError && Number(error.details["status"]) <= 501;
}

/** A task that ended with warnings has done its work. */
export function isSuccess(exitStatus: string): boolean {
  return exitStatus === "OK" || /^WARNINGS: \d+$/.test(exitStatus);
}
