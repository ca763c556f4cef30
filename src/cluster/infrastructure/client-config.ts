import { withServer } from "../../clients/kubernetes/kubeconfig.ts";
import type { Secret } from "../../support/secret.ts";
import type { Endpoint } from "../../clients/talos/client.ts";
import type { CastleRun } from "./castle-run.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import type { Castle } from "../../spec/castle.ts";
import { withTargets } from "../../clients/talos/talosconfig.ts";
import type { Infrastructure } from "./infrastructure.ts";

/**
 * The kubeconfig for this machine: on Proxmox it points to the VIP, in a lab to a forwarded port on the loopback
 * interface.
 */
export async function localKubeconfig(run: Pick<CastleRun, "infrastructure">, lan: Secret): Promise<Secret> {
  const [first, ...others] = await run.infrastructure.api();
  return withServer(lan, server(first), others.map(server));
}

function server({ host, port }: Endpoint): string {
  return `https://${host}:${port}`;
}

/** The port of a node's machine API. */
export const APID_PORT = 50_000;

/**
 * The talosconfig with the nodes' own addresses, as used on Proxmox. Without -n, talosctl asks the first control plane.
 */
export function lanTalosconfig(castle: Castle, talosconfig: Secret): Secret {
  const addresses = controlPlanes(castle).map(({ address }) => address);
  return withTargets(talosconfig, { endpoints: addresses, nodes: addresses.slice(0, 1) });
}

/**
 * The talosconfig for this machine: on Proxmox it points to the control planes, in a lab to forwarded ports on the
 * loopback interface.
 */
export async function localTalosconfig(
  castle: Castle,
  infrastructure: Infrastructure,
  talosconfig: Secret,
): Promise<Secret> {
  const endpoints = await Promise.all(
    controlPlanes(castle).map(async ({ address }) => {
      const { host, port } = await infrastructure.reach(address, APID_PORT);
      return port === APID_PORT ? host : `${host}:${port}`;
    }),
  );
  const nodes = controlPlanes(castle).map(({ address }) => address);
  return withTargets(talosconfig, { endpoints, nodes: nodes.slice(0, 1) });
}
