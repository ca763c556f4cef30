import { CastleError } from "../errors/castle-error.ts";
import { OWN_TOKEN_LINES, OWN_USER_LINES } from "../machines/proxmox/privileges.ts";
import { findLab } from "../lab/daemon/launch.ts";
import type { Infrastructure } from "../lifecycle/infrastructure.ts";
import { createLabInfrastructure } from "../lifecycle/infrastructure/lab.ts";
import { Secret } from "../support/secret.ts";
import { type CastleContext, type HostContext, labFoldersFor } from "./context.ts";

/** Starts nothing: undefined if the cluster's lab is not up. */
export async function findInfrastructure(context: CastleContext): Promise<Infrastructure | undefined> {
  const { castle } = context;
  const { hypervisor } = castle;
  if (hypervisor.kind === "proxmox") {
    // Loaded on demand: commands for a lab do not need the Proxmox client.
    const { createRackInfrastructure } = await import("../lifecycle/infrastructure/rack.ts");
    return createRackInfrastructure(castle, hypervisor, () => readProxmoxToken(context));
  }
  const lab = await findLab(labFoldersFor(context, hypervisor.lab));
  return lab === undefined ? undefined : createLabInfrastructure(castle, hypervisor, lab);
}

/** @throws CastleError lifecycle/not-raised, lab/not-running */
export async function requireInfrastructure(context: CastleContext): Promise<Infrastructure> {
  const infrastructure = await findInfrastructure(context);
  if (infrastructure !== undefined) return infrastructure;
  const { labNotRunningError } = await import("./lab.ts");
  throw await labNotRunningError(context);
}

/** @throws CastleError infra/token-missing, infra/token-rejected */
export function readProxmoxToken({ env }: Pick<HostContext, "env">): Secret {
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
