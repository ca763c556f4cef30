import { CastleError } from "../../../support/errors/castle-error.ts";
import type { Environment } from "../../../support/http.ts";
import { Secret } from "../../../support/secret.ts";
import { OWN_TOKEN_LINES, OWN_USER_LINES } from "./privileges.ts";

/** @throws CastleError infra/token-missing, infra/token-rejected */
export function readProxmoxToken({ env }: { readonly env: Environment }): Secret {
  // People paste it with quotes, a line ending, or the prefix of the HTTP header.
  const token = env["PROXMOX_VE_API_TOKEN"]?.trim().replaceAll(/^["']|["']$/g, "");
  if (token === undefined || token === "") {
    throw new CastleError("infra/token-missing", {
      message: "PROXMOX_VE_API_TOKEN is not set: castle needs an API token for Proxmox",
      hint: [
        "to create a user and a token for castle, run this as root on a Proxmox host:",
        ...OWN_USER_LINES,
        ...OWN_TOKEN_LINES,
      ].join("\n"),
    });
  }
  const bare = token.replace(/^PVEAPIToken=/, "");
  if (/^[^\s@]+@[^\s!]+![^\s=]+=\S+$/.test(bare)) return new Secret(bare);
  throw new CastleError("infra/token-rejected", {
    message: "PROXMOX_VE_API_TOKEN is not an API token, expected USER@REALM!NAME=SECRET",
    hint: "export PROXMOX_VE_API_TOKEN='castle@pve!castle=SECRET', in single quotes because shells interpret the !",
  });
}
