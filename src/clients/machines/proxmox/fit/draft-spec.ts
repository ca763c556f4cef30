import { CastleError } from "../../../../support/errors/castle-error.ts";
import type { Report } from "../../../../support/journal/step.ts";
import type { Castle } from "../../../../spec/castle.ts";
import { parseSpec } from "../../../../spec/parse.ts";
import { formatSize } from "../../../../spec/size.ts";
import { renderProxmoxSpec } from "../../../../spec/template.ts";
import { type SpecWarning, warnings } from "../../../../spec/warnings.ts";
import type { PreflightFault } from "../../plan.ts";
import { assertNoFaults, describeMissingPrivileges, preflight } from "../preflight.ts";
import { findOnlyPool, missingPrivileges } from "../privileges.ts";
import { type ApiAccess, type ProxmoxClient, withProxmox } from "../proxmox-client.ts";
import { fitProxmox, type FitOptions } from "./fit-proxmox.ts";
import { type Inventory, readInventory } from "./inventory.ts";
import { preflightError } from "../../preflight-error.ts";
import type { SpecDraft } from "../../providers.ts";

/** Without these privileges Proxmox omits storages and bridges from its lists. */
const LISTING = [
  { path: "/storage", privileges: ["Datastore.Audit"] },
  { path: "/sdn/zones/localnetwork", privileges: ["SDN.Use"] },
];

type Note = Pick<SpecWarning, "message"> & { readonly hint?: string };

const UNKNOWN_SIZE: Note = {
  message: "the token lacks Sys.Audit, so the nodes' memory and cores were not checked against the hosts",
  hint: "check them in castle.yaml, or run as root on a Proxmox host: pveum role modify Castle --privs Sys.Audit --append 1",
};

export interface DraftOptions extends Pick<FitOptions, "name" | "bridge" | "gateway"> {
  /** The name of the spec's file, for messages. */
  readonly file: string;
  readonly report: Report;
  readonly signal: AbortSignal;
}

/**
 * Reads the Proxmox hosts, and returns a spec that has passed the preflight there, with a summary.
 * @throws CastleError command/usage, infra/…
 */
export function draftProxmoxSpec(
  access: ApiAccess,
  { name, file, bridge, gateway, report, signal }: DraftOptions,
): Promise<SpecDraft> {
  return withProxmox(access, async (client) => {
    const { inventory, ...fit } = await readFit(client, access, signal, (found, pool) =>
      fitProxmox(found, { ...access, pool, name, bridge, gateway }),
    );
    const text = renderProxmoxSpec(name, fit.sections);
    const parsed = parseSpec(text, file);
    if ("problems" in parsed) {
      const hint = "choose another --bridge or --gateway, or omit --endpoint and edit the template";
      throw preflightError(parsed.problems.map(({ message }) => ({ message, hint })));
    }
    const { castle } = parsed;
    assertNoFaults(await preflight(castle, { ...castle.hypervisor, ...access }, { client, signal }));
    const notes: readonly Note[] = [
      ...[...fit.omitted].map(([host, reason]) => ({ message: `${host} was skipped: ${reason}` })),
      ...(inventory.hosts.some(({ cores }) => cores === Infinity) ? [UNKNOWN_SIZE] : []),
      ...warnings(castle),
    ];
    for (const note of notes) report({ type: "warning", ...note });
    return { text, summary: summarize(castle) };
  });
}

/** Reads the hosts, and passes them to `choose` with the token's only pool. @throws CastleError infra/… */
export async function readFit<Fit extends object>(
  client: ProxmoxClient,
  access: ApiAccess,
  signal: AbortSignal,
  choose: (inventory: Inventory, pool: string | undefined) => Fit | PreflightFault,
): Promise<Fit & { readonly inventory: Inventory }> {
  const permissions = await client.permissions(signal).catch((error: unknown) => {
    throw adaptHint(error, access);
  });
  const inventory = await readInventory(client, signal);
  const pool = findOnlyPool(permissions);
  const fit = choose(inventory, pool);
  if (!("message" in fit)) return { ...fit, inventory };
  const denied = describeMissingPrivileges(
    { ...access, pool },
    permissions,
    missingPrivileges(permissions, LISTING),
  );
  const isBlind = inventory.hosts.some(
    ({ storages, bridges }) => storages.length === 0 || bridges.length === 0,
  );
  throw preflightError(isBlind && denied.length > 0 ? denied : [fit]);
}

function summarize({
  hypervisor: { datastore, imageDatastore, bridge },
  network,
  nodes,
}: Castle): readonly string[] {
  return [
    `Disks on ${datastore}, the Talos image on ${imageDatastore}, ${network.cidr} on ${bridge}, VIP ${network.vip}`,
    ...nodes.map(
      ({ name, address, host, memory, disk, storage }) =>
        `  ${name}  ${address}  on ${host}, ${formatSize(memory)} memory, ${disk}GiB disk${storage === undefined ? "" : `, ${storage.size}GiB data disk`}`,
    ),
    "Check that these addresses are unused and outside your DHCP range.",
  ];
}

/** The client's hints name keys of castle.yaml, which does not exist yet. */
export function adaptHint(error: unknown, { endpoint }: ApiAccess): unknown {
  if (!(error instanceof CastleError) || error.code === "infra/token-rejected") return error;
  const { code, message, details } = error;
  const { hostname } = new URL(endpoint);
  let hint = error.hint?.replace("hypervisor.proxmox.endpoint", "--endpoint") ?? "";
  if (code === "infra/endpoint-unreachable" || code === "infra/api-failed") {
    hint = `check --endpoint and the network; Proxmox usually listens on https://${hostname}:8006`;
  } else if (hint.includes("hypervisor.proxmox.ca")) {
    hint = `run "scp root@${hostname}:/etc/pve/pve-root-ca.pem ." and add --ca pve-root-ca.pem; or add --insecure to skip verification`;
  }
  return new CastleError(code, { message, hint, details, cause: error });
}
