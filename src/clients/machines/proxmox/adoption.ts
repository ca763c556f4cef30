import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { Castle } from "../../../spec/castle.ts";
import { writeFileAtomic } from "../../../support/write-file.ts";
import { machineAddress, titleOf } from "../address.ts";
import type { Machine } from "../provider.ts";
import type { ProxmoxConnection } from "./connection.ts";
import { guestsAtRest } from "./guests-at-rest.ts";
import { imageVolumes } from "../../../formats/proxmox/image-name.ts";
import { listImages } from "./image.ts";
import { describeCopy, type OwnershipQuery, sortTaggedMachines } from "./ownership.ts";
import { sortedJson } from "./sorted-json.ts";
import { prepareState, type StateMachine, type StateResource } from "./state-file.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";

const FILE = "imports.tf.json";

/** A resource that is marked as the cluster's but is missing from the Terraform state. */
export interface Orphan {
  readonly address: string;
  /** The import id that the provider understands. */
  readonly id: string;
  readonly title: string;
  readonly machine?: StateMachine;
}

/**
 * Finds resources orphaned by a lost state, or by a kill between creating and saving. Images are matched by their name,
 * which contains the cluster name.
 * @throws CastleError infra/foreign-machine
 */
export async function findOrphans(
  castle: Castle,
  connection: ProxmoxConnection,
  { client, state, signal }: OwnershipQuery,
): Promise<readonly Orphan[]> {
  const known = new Set(state.map((resource) => resource.address));
  const unknown = listImages(castle).filter(({ address }) => !known.has(address));
  const nodes = castle.nodes.filter((node) => !known.has(machineAddress(node.name)));
  if (unknown.length === 0 && nodes.length === 0) return [];
  const online = await client.hosts(signal);
  const [machines, images] = await Promise.all([
    nodes.length === 0 ? [] : guestsAtRest(client, castle, { signal }),
    Promise.all(
      unknown.map(async (image) => {
        const { host, address } = image;
        if (online.get(host) !== "online") return [];
        const volumes = await client.images(host, connection.imageDatastore, signal);
        const volume = imageVolumes(image, connection.imageDatastore).find((name) => volumes.includes(name));
        return volume === undefined ? [] : [{ address, id: `${host}/${volume}`, title: titleOf(address) }];
      }),
    ),
  ]);
  const candidates = machines.filter(
    ({ kind, vmid }) => kind === "machine" && nodes.some((node) => node.vmid === vmid),
  );
  const {
    own,
    copies: [copy],
  } = await sortTaggedMachines(castle, candidates, { client, state, signal });
  if (copy !== undefined) {
    throw new CastleError("infra/foreign-machine", {
      message: `${describeCopy(castle.name, copy)}, and a node needs its ID`,
      hint: "if it is that node, give it the node's name in Proxmox; if it is a clone, give it another ID by cloning it again",
      details: { ...copy },
    });
  }
  const ours = new Map(own.map((machine) => [machine.vmid, machine]));
  const adopted = nodes.flatMap((node) => {
    const machine = ours.get(node.vmid);
    return machine === undefined ? [] : [orphan(node.name, machine)];
  });
  return [...images.flat(), ...adopted];
}

/**
 * Finds images in the state that block an adoption: either the host already has the file intended for their address, or
 * their file is needed at another address and Terraform would delete it.
 */
export async function findSupersededImages(
  castle: Castle,
  { imageDatastore }: ProxmoxConnection,
  { client, state, signal }: OwnershipQuery,
): Promise<readonly StateResource[]> {
  const wanted = listImages(castle).map((image) => ({
    ...image,
    volumes: imageVolumes(image, imageDatastore),
  }));
  const found = await Promise.all(
    state.map(async ({ address, id, image }) => {
      const holder = wanted.find(({ host, volumes }) => image === `${host}/${id}` && volumes.includes(id));
      if (holder !== undefined) return holder.address !== address;
      const next = wanted.find((one) => one.address === address);
      if (next === undefined || !id.startsWith(`${imageDatastore}:`)) return false;
      return (await client.images(next.host, imageDatastore, signal)).some((one) =>
        next.volumes.includes(one),
      );
    }),
  );
  return state.filter((_, index) => found[index] === true);
}

function orphan(node: string, machine: Machine): Orphan {
  return {
    address: machineAddress(node),
    id: `${machine.host}/${machine.vmid}`,
    title: `machine ${node} (VM ${machine.vmid} on ${machine.host})`,
    machine: { ...machine, name: node },
  };
}

/**
 * Writes import blocks for images next to main.tf.json; without any, the file is removed. Machines go straight into the
 * state: an import would wait 15 minutes for a guest agent that does not respond.
 */
export async function writeImports(directory: string, orphans: readonly Orphan[]): Promise<void> {
  const path = join(directory, FILE);
  const machines = orphans.flatMap(({ address, machine }) =>
    machine === undefined ? [] : [{ address, machine }],
  );
  if (machines.length > 0) await prepareState(directory, machines);
  const imports = orphans.filter(({ machine }) => machine === undefined);
  if (imports.length === 0) return await rm(path, { force: true });
  const blocks = imports.map(({ address, id }) => ({ to: address, id }));
  await writeFileAtomic(path, sortedJson({ import: blocks }));
}
