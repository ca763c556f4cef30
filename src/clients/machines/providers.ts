import type { Castle } from "../../spec/castle.ts";
import { machineAddress } from "./address.ts";
import type { MachineSurvey } from "./adoption.ts";
import { addNewDisks, type PlanSummary, summarizeCreation } from "./plan.ts";
import type { MachineProvider, SelectProvider } from "./provider.ts";
import type { ProxmoxConnection } from "./proxmox/connection.ts";
import type { DraftOptions } from "./proxmox/fit/draft-spec.ts";
import type { RefitOptions } from "./proxmox/fit/refit-spec.ts";
import type { ApiAccess } from "./proxmox/proxmox-client.ts";
import type { prefetchProvider } from "./proxmox/provider-install.ts";
import { listImages } from "./proxmox/image.ts";
import type { surveyMachines } from "./proxmox/adopt-survey.ts";

/*
 * The only file outside of a provider's folder that imports it. Providers are loaded on demand, because most commands
 * talk only to the cluster.
 */

export type { EndpointTrust, ProxmoxConnection } from "./proxmox/connection.ts";
export { readProxmoxToken } from "./proxmox/token.ts";

/** Chooses the provider for each node. @param connection undefined: the cluster has no hypervisor */
export function selectProviders(connection: ProxmoxConnection | undefined): SelectProvider {
  if (connection === undefined) return loadPhysical;
  let proxmox: Promise<MachineProvider> | undefined;
  const load = async () => {
    const [{ manageMachines }, { createProxmoxProvider }] = await Promise.all([
      import("./managed.ts"),
      import("./proxmox/provider.ts"),
    ]);
    return manageMachines(createProxmoxProvider(connection));
  };
  return (node) => (node?.metal ? loadPhysical() : (proxmox ??= load()));
}

async function loadPhysical(): Promise<MachineProvider> {
  return (await import("./physical.ts")).physicalProvider;
}

/** The plan for a hypervisor that does not run yet: everything is created but the data disks that a lab has kept. */
export function planNewMachines(castle: Castle, disks: readonly { readonly node: string }[]): PlanSummary {
  const nodes = castle.nodes.filter(({ metal }) => metal === undefined);
  const images = listImages({ ...castle, nodes }).map(({ address }) => address);
  const machines = nodes.map(({ name }) => machineAddress(name));
  return addNewDisks(castle, summarizeCreation([...images, ...machines]), disks);
}

/** Installs Terraform's provider, which needs no running hypervisor. */
export async function prefetchTerraform(...args: Parameters<typeof prefetchProvider>): Promise<void> {
  await (await import("./proxmox/provider-install.ts")).prefetchProvider(...args);
}

/** The Proxmox hosts that a spec is written for. */
export type ProxmoxOptions = Pick<ApiAccess, "endpoint" | "trust"> & Pick<DraftOptions, "bridge" | "gateway">;

export interface SpecDraft {
  readonly text: string;
  readonly summary: readonly string[];
}

/** Reads a Proxmox cluster, and returns a spec that fits it. */
export async function draftSpec(access: ApiAccess, options: DraftOptions): Promise<SpecDraft> {
  return (await import("./proxmox/fit/draft-spec.ts")).draftProxmoxSpec(access, options);
}

/** Reads a Proxmox cluster, and adapts a spec from other hardware to it. */
export async function refitSpec(access: ApiAccess, options: RefitOptions): Promise<string> {
  return (await import("./proxmox/fit/refit-spec.ts")).refitProxmoxSpec(access, options);
}

/** Finds the machines of a running cluster on Proxmox. */
export async function findMachines(...args: Parameters<typeof surveyMachines>): Promise<MachineSurvey> {
  return (await import("./proxmox/adopt-survey.ts")).surveyMachines(...args);
}
