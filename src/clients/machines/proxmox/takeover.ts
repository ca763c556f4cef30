import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { Castle } from "../../../spec/castle.ts";
import { writeFileAtomic } from "../../../support/write-file.ts";
import { IMAGE_TYPE, MACHINE_TYPE } from "../address.ts";
import type { Machine } from "../provider.ts";
import type { ProxmoxConnection } from "./connection.ts";
import { guestsAtRest } from "./guests-at-rest.ts";
import { isImageOf } from "../../../formats/proxmox/image-name.ts";
import { talosImage } from "./image.ts";
import { forgetLines } from "./offline-hosts.ts";
import { describeCopy, sortTaggedMachines } from "./ownership.ts";
import { ownershipTag } from "../../../formats/proxmox/tags.ts";
import type { Hosts, ProxmoxClient } from "./proxmox-client.ts";
import { sortedJson } from "./sorted-json.ts";
import { prepareState, type StateResource } from "./state-file.ts";
import type { HintedMessage } from "../../../support/errors/castle-error.ts";

const FILE = "takeover.tf.json";
const PREFIX = "taken-";

/** Resources to add to the state before a destroy, which ignores import blocks and anything not in the state. */
export interface Takeover {
  /** About machines that stay: copies, and those whose hosts are off. */
  readonly warnings: readonly HintedMessage[];
  /** Machines, which go straight into the state. */
  readonly inserted: readonly { readonly address: string; readonly machine: Machine }[];
  /** Images. */
  readonly imports: readonly { readonly to: string; readonly id: string }[];
  /** The images' blocks of the configuration, by type and name. */
  readonly resource: Readonly<Record<string, Readonly<Record<string, object>>>>;
}

/**
 * The cluster's machines and images that are missing from the state, including those no longer
 * in castle.yaml.
 */
export async function findTakeover(
  castle: Castle,
  connection: ProxmoxConnection,
  { client, state, signal }: { client: ProxmoxClient; state: readonly StateResource[]; signal?: AbortSignal },
): Promise<Takeover> {
  const known = new Set(state.map((resource) => resource.id));
  const tag = ownershipTag(castle.name);
  const hosts = await client.hosts(signal);
  const isOnline = ({ host }: Pick<Machine, "host">) => hosts.get(host) === "online";
  const [machines, images] = await Promise.all([
    guestsAtRest(client, castle, { signal }),
    Promise.all(
      connection.hosts
        .filter((host) => isOnline({ host }))
        .map(async (host) => {
          const volumes = await client.images(host, connection.imageDatastore, signal);
          return volumes.map((volid) => ({ host, volid, key: `${PREFIX}${host.replaceAll(".", "_")}` }));
        }),
    ),
  ]);
  const ours = machines.filter(({ kind, tags }) => kind === "machine" && tags.includes(tag));
  const { own, copies } = await sortTaggedMachines(castle, ours, { client, state, signal });
  const taken = own.filter(({ vmid }) => !known.has(String(vmid)));
  const knownImages = new Set(state.map(({ image }) => image));
  const left = images
    .flat()
    .filter(({ host, volid }) => isImageOf(castle.name, volid) && !knownImages.has(`${host}/${volid}`))
    .map((image, index) => ({ ...image, key: `${image.key}-${index}` }));
  const imageRows = left.map(({ host, volid, key }) => ({
    key,
    id: `${host}/${volid}`,
    body: {
      node_name: host,
      datastore_id: connection.imageDatastore,
      content_type: "import",
      file_name: volid.replace(/^.*\//, ""),
      url: talosImage(castle, { host, extensions: [] }).url,
      overwrite: false,
      lifecycle: { ignore_changes: ["url", "decompression_algorithm"] },
    },
  }));
  const inserted = taken.map((machine) => ({
    address: `${MACHINE_TYPE}.${PREFIX}${machine.vmid}`,
    machine,
  }));
  return {
    warnings: [
      ...ours
        .filter((machine) => !isOnline(machine))
        .map((machine) => ({
          message: `VM ${machine.vmid} was not deleted: its host ${machine.host} is offline`,
          hint: stayingHint(hosts, machine),
        })),
      ...copies.map((copy) => ({
        message: `${describeCopy(castle.name, copy)}, so it is kept`,
        hint: "if it is a clone or a restored backup, remove that tag in Proxmox",
      })),
    ],
    inserted,
    imports: imageRows.map(({ key, id }) => ({ to: `${IMAGE_TYPE}.${key}`, id })),
    resource: { [IMAGE_TYPE]: Object.fromEntries(imageRows.map(({ key, body }) => [key, body])) },
  };
}

function stayingHint(hosts: Hosts, machine: Machine): string {
  return [
    "run castle down again when the host is back; if it is permanently lost, run as root on another host:",
    ...forgetLines(hosts, [machine]),
  ].join("\n");
}

export async function writeTakeover(
  directory: string,
  { resource, imports, inserted }: Takeover,
): Promise<void> {
  await prepareState(directory, inserted);
  if (imports.length === 0) return;
  await writeFileAtomic(join(directory, FILE), sortedJson({ resource, import: imports }));
}

export async function removeTakeover(directory: string): Promise<void> {
  await rm(join(directory, FILE), { force: true });
}

/** Whether a takeover added the resource, as when `up` follows an interrupted `down`. */
export function isTaken({ address }: StateResource): boolean {
  return address.includes(`.${PREFIX}`);
}
